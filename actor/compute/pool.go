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
	slice      = 5 * time.Millisecond   // a job runs for this long before it lets others run
	overdue    = 200 * time.Millisecond // a job that has not yielded for this long is in a step that cannot be interrupted
	smallBytes = 2 << 20                // a job may use this much without being counted
	ledgerPart = 4                      // all jobs together may use a quarter of the ledger
)

// ErrMemory means that other jobs hold the memory that this one needs.
var ErrMemory = errors.New("compute: other large statements use the node's memory for SQL; try again later")

// Pool is what the jobs of one node share.
type Pool struct {
	processors chan struct{} // one element for each long job that runs; waiters are served in order
	ledger     *membudget.Budget
	bytes      atomic.Int64
}

// NewPool returns a pool in which that many long jobs run at a time.
func NewPool(processors int, l *membudget.Budget) *Pool {
	return &Pool{processors: make(chan struct{}, processors), ledger: l}
}

// Job is one computation. It belongs to one goroutine.
type Job struct {
	pool  *Pool
	since time.Time   // start of the current slice
	turn  *time.Timer // while it has one of the pool's processors: takes that back when it is overdue, so that others go on
	bytes int64       // counted in the pool
}

// Begin begins a job, which must be ended by [Job.End].
func (p *Pool) Begin() Job { return Job{pool: p, since: time.Now()} }

// Yield lets other long jobs run if this one has used up its slice. It fails if ctx ends meanwhile.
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

// Grow notes that the job now uses that much memory. After ErrMemory the job has to end. The only
// large job of a node is never refused, so that a small node can run every statement.
func (j *Job) Grow(bytes int64) error {
	if bytes <= max(j.bytes, smallBytes) {
		return nil
	}
	if total := j.count(bytes); total > bytes && total > j.pool.ledger.Limit()/ledgerPart {
		return ErrMemory
	}
	return nil
}

// End gives back what the job holds.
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

// count sets the memory of the job and returns that of all jobs.
func (j *Job) count(bytes int64) int64 {
	more := bytes - j.bytes
	j.bytes = bytes
	j.pool.ledger.Add(membudget.Databases, more)
	return j.pool.bytes.Add(more)
}
