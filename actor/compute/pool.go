package compute

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

const (
	timeSlice     = 5 * time.Millisecond   // a job yields after this long
	slotTimeout   = 200 * time.Millisecond // a job that does not yield for this long loses its slot
	smallBytes    = 2 << 20                // smaller jobs are not charged to the budget
	budgetDivisor = 4                      // jobs share a quarter of the budget
)

// ErrMemory means that other jobs hold the memory that this one needs.
var ErrMemory = errors.New("compute: the node's SQL memory is in use by other statements; try again later")

// Pool holds the processor slots and memory shared by a node's jobs.
type Pool struct {
	processors chan struct{} // semaphore; waiters are served in FIFO order
	budget     *membudget.Budget
	bytes      atomic.Int64
}

// NewPool returns a pool that runs up to processors long jobs at a time.
func NewPool(processors int, budget *membudget.Budget) *Pool {
	return &Pool{processors: make(chan struct{}, processors), budget: budget}
}

// Job is one computation. It is not safe for concurrent use.
type Job struct {
	pool  *Pool
	since time.Time   // start of the current slice
	slot  *time.Timer // frees the job's processor slot on timeout; nil without a slot
	bytes int64       // charged to the pool
}

// Begin starts a job. The caller must call [Job.End].
func (p *Pool) Begin() Job { return Job{pool: p, since: time.Now()} }

// Yield lets other jobs run if this one has used its time slice. It fails if ctx ends while
// waiting.
func (j *Job) Yield(ctx context.Context) error {
	if time.Since(j.since) < timeSlice {
		return nil
	}
	j.releaseSlot()
	runtime.Gosched()
	select {
	case j.pool.processors <- struct{}{}:
		j.slot, j.since = time.AfterFunc(slotTimeout, j.pool.free), time.Now()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Grow records the job's total memory use. If it returns ErrMemory, the job must end. Grow always
// succeeds if no other large job is running, so that even a small node can run any statement.
func (j *Job) Grow(bytes int64) error {
	if bytes <= max(j.bytes, smallBytes) {
		return nil
	}
	if total := j.charge(bytes); total > bytes && total > j.pool.budget.Limit()/budgetDivisor {
		return ErrMemory
	}
	return nil
}

// End releases the job's processor slot and memory.
func (j *Job) End() {
	j.releaseSlot()
	if j.bytes > 0 {
		j.charge(0)
	}
}

func (j *Job) releaseSlot() {
	if j.slot != nil && j.slot.Stop() {
		j.pool.free()
	}
	j.slot = nil
}

func (p *Pool) free() { <-p.processors }

// charge sets the job's memory use and returns the pool's total.
func (j *Job) charge(bytes int64) int64 {
	more := bytes - j.bytes
	j.bytes = bytes
	j.pool.budget.Add(membudget.Databases, more)
	return j.pool.bytes.Add(more)
}

// GrowStack grows a new goroutine's stack to 16 KiB in one step. Otherwise the runtime would double
// the stack repeatedly, deep inside the interpreter or SQLite. That copying takes a tenth of the
// time of a short request. The garbage collector shrinks unused stacks.
func GrowStack() { largeFrame(false) }

// largeFrame grows the stack in its prologue. Unless touch is set, it does not clear the frame,
// which would evict a third of the L1 cache.
//
//go:noinline
func largeFrame(touch bool) {
	if touch {
		var frame [10 << 10]byte
		runtime.KeepAlive(&frame)
	}
}
