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
	slice      = 5 * time.Millisecond   // a job yields after this long
	overdue    = 200 * time.Millisecond // a job that does not yield for this long loses its slot
	smallBytes = 2 << 20                // smaller jobs are not charged to the budget
	ledgerPart = 4                      // jobs share a quarter of the budget
)

// ErrMemory means that other jobs hold the memory that this one needs.
var ErrMemory = errors.New("compute: the node's SQL memory is in use by other statements; try again later")

// Pool holds the processor slots and memory shared by a node's jobs.
type Pool struct {
	processors chan struct{} // semaphore; waiters are served in FIFO order
	ledger     *membudget.Budget
	bytes      atomic.Int64
}

// NewPool returns a pool that runs up to processors long jobs at a time.
func NewPool(processors int, l *membudget.Budget) *Pool {
	return &Pool{processors: make(chan struct{}, processors), ledger: l}
}

// Job is one computation. It is not safe for concurrent use.
type Job struct {
	pool  *Pool
	since time.Time   // start of the current slice
	turn  *time.Timer // frees the job's processor slot on timeout; nil without a slot
	bytes int64       // charged to the pool
}

// Begin starts a job. The caller must call [Job.End].
func (p *Pool) Begin() Job { return Job{pool: p, since: time.Now()} }

// Yield lets other jobs run if this one has used its time slice. It fails if ctx ends while
// waiting.
func (j *Job) Yield(ctx context.Context) error {
	if time.Since(j.since) < slice {
		return nil
	}
	j.leave()
	runtime.Gosched()
	select {
	case j.pool.processors <- struct{}{}:
		j.turn, j.since = time.AfterFunc(overdue, j.pool.free), time.Now()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Grow reports the job's total memory use. After ErrMemory the job must end. A node's only large
// job is never rejected, so that even a small node can run any statement.
func (j *Job) Grow(bytes int64) error {
	if bytes <= max(j.bytes, smallBytes) {
		return nil
	}
	if total := j.count(bytes); total > bytes && total > j.pool.ledger.Limit()/ledgerPart {
		return ErrMemory
	}
	return nil
}

// End releases the job's processor slot and memory.
func (j *Job) End() {
	j.leave()
	if j.bytes > 0 {
		j.count(0)
	}
}

func (j *Job) leave() {
	if j.turn != nil && j.turn.Stop() {
		j.pool.free()
	}
	j.turn = nil
}

func (p *Pool) free() { <-p.processors }

// charge sets the job's memory use and returns the pool's total.
func (j *Job) count(bytes int64) int64 {
	more := bytes - j.bytes
	j.bytes = bytes
	j.pool.ledger.Add(membudget.Databases, more)
	return j.pool.bytes.Add(more)
}
