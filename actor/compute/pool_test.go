package compute

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// work runs a job for the given number of time slices and returns the elapsed time in slices.
func work(ctx context.Context, p *Pool, slices int) int {
	began, job := time.Now(), p.Begin()
	defer job.End()
	for ; slices > 0 && ctx.Err() == nil && job.Yield(ctx) == nil; slices-- {
		time.Sleep(timeSlice)
	}
	return int(time.Since(began) / timeSlice)
}

func TestLongJobsAreTimeSliced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hogs = 3
		p := NewPool(1, membudget.New(membudget.DefaultLimit))
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		for range hogs {
			running.Go(func() { work(ctx, p, 1000) })
		}
		time.Sleep(10*timeSlice + timeSlice/2)
		if took := work(ctx, p, 1); took != 1 {
			t.Errorf("a job of one slice took %d, want no wait", took)
		}
		if took := work(ctx, p, 11); took < 10*hogs || took > 11*(hogs+1) {
			t.Errorf("a job of 11 slices competing with %d others took %d, want an equal share of one processor", hogs, took)
		}
		stop()
		running.Wait()
		if taken := len(p.processors); taken != 0 {
			t.Errorf("%d processors are taken after all jobs have ended", taken)
		}
	})
}

func TestLargeJobsShareMemoryLimit(t *testing.T) {
	const share = 4 * smallBytes
	l := membudget.New(budgetDivisor * share)
	p := NewPool(1, l)
	first, second := p.Begin(), p.Begin()
	if err := first.Grow(share + 1); err != nil || l.Total() != share+1 {
		t.Errorf("Grow of the only job = %v with %d bytes in the budget, want %d", err, l.Total(), share+1)
	}
	if err := second.Grow(smallBytes); err != nil {
		t.Errorf("Grow of a small job = %v", err)
	}
	if err := second.Grow(smallBytes + 1); !errors.Is(err, ErrMemory) {
		t.Errorf("Grow of a second large job = %v, want ErrMemory", err)
	}
	first.End()
	second.End()
	if l.Total() != 0 {
		t.Errorf("the budget has %d bytes after all jobs have ended", l.Total())
	}
}

// A job stuck in an uninterruptible step must not block other jobs.
func TestOverdueJobLosesItsProcessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewPool(1, nil)
		stuck, other := pool.Begin(), pool.Begin()
		time.Sleep(timeSlice)
		for _, job := range []*Job{&stuck, &other} {
			if err := job.Yield(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if stuck.End(); len(pool.processors) != 1 {
			t.Error("the overdue job has given back the processor of another")
		}
		other.End()
	})
}
