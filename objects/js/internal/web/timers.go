package web

import (
	"container/heap"
	"context"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// TimerOptions describes a timer to the [Host].
type TimerOptions struct {
	Delay   time.Duration
	Repeats bool // it is the next run of an interval
}

// timerScheduler fires a VM's timers in deadline order, breaking ties by creation order. Separate
// Go timers would not guarantee that order.
type timerScheduler struct {
	vm   *engine.VM
	host Host

	waiting map[int64]*timer // by ID; used only on the VM's goroutine
	last    int64
	lastDue time.Time // the deadline of the timer that ran last; used only on the VM's goroutine

	mu     sync.Mutex
	queue  timerQueue
	order  int64
	wakeup *time.Timer
	firing bool // fire is running and will check the queue again
	closed bool
}

type timer struct {
	id         int64
	work       AsyncOp
	callback   engine.Value
	frame      engine.Value // the AsyncLocalStorage frame in which the timer was set
	unregister func() bool  // cancels the cleanup that would run when the activation ends

	at    time.Time
	order int64
	index int // position in the queue, or -1 once removed
}

// set takes a delay, a callback and two optional arguments: the ID of an interval that is being
// rescheduled (otherwise 0), and whether the timer is an interval.
func (ts *timerScheduler) set(_ engine.Value, args []engine.Value) (engine.Value, error) {
	delay := time.Duration(max(0, arg(args, 0).Float()) * float64(time.Millisecond))
	id, now := arg(args, 2).Int(), time.Now()
	if id != 0 && delay > 0 {
		// An interval is rescheduled at the start of its own callback. It keeps its phase, so that it
		// does not drift, and skips the runs that it has missed.
		delay -= now.Sub(ts.lastDue) % delay
	}
	work, err := ts.host.BeginTimer(TimerOptions{Delay: delay, Repeats: arg(args, 3).Truthy()})
	if err != nil {
		return engine.Undefined(), err
	}
	t := &timer{id: id, work: work, callback: arg(args, 1).Dup(), frame: ts.vm.Frame(), at: now.Add(delay)}
	if t.id == 0 {
		ts.last++
		t.id = ts.last
	}
	if ts.waiting == nil {
		ts.waiting = map[int64]*timer{}
	}
	ts.waiting[t.id] = t
	ts.add(t)
	t.unregister = context.AfterFunc(work.Context(), func() {
		if ts.remove(t) {
			ts.dispatch(t)
		}
	})
	return engine.Number(float64(t.id)), nil
}

func (ts *timerScheduler) clear(_ engine.Value, args []engine.Value) (engine.Value, error) {
	t := ts.waiting[arg(args, 0).Int()]
	if t == nil {
		return engine.Undefined(), nil
	}
	delete(ts.waiting, t.id)
	if ts.remove(t) {
		t.unregister()
		t.work.Cancel()
		free(t.callback, t.frame)
	}
	return engine.Undefined(), nil
}

// dispatch schedules the turn for a timer that is due or whose activation has ended.
func (ts *timerScheduler) dispatch(t *timer) {
	t.work.Resume(func(ended error) {
		defer free(t.callback, t.frame)
		t.unregister()
		cleared := ts.waiting[t.id] != t
		if !cleared {
			delete(ts.waiting, t.id)
		}
		if ended != nil || cleared {
			return
		}
		ts.lastDue = t.at
		previous := ts.vm.SwapFrame(t.frame.Dup())
		result, _ := t.callback.Call(engine.Undefined()) // the prelude reports exceptions
		free(result, ts.vm.SwapFrame(previous))
	})
}

func (ts *timerScheduler) add(t *timer) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.order++
	t.order = ts.order
	heap.Push(&ts.queue, t)
	if t.index > 0 || ts.firing || ts.closed {
		return
	}
	if ts.wakeup == nil {
		ts.wakeup = time.AfterFunc(time.Until(t.at), ts.fire)
		return
	}
	ts.wakeup.Reset(time.Until(t.at))
}

// remove dequeues t and reports whether it was still queued.
func (ts *timerScheduler) remove(t *timer) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t.index < 0 {
		return false
	}
	heap.Remove(&ts.queue, t.index)
	return true
}

// fire dispatches all due timers. Only one call proceeds at a time, which preserves their order.
func (ts *timerScheduler) fire() {
	ts.mu.Lock()
	busy := ts.firing
	ts.firing = true
	ts.mu.Unlock()
	if busy {
		return
	}
	for due := ts.popDue(); due != nil; due = ts.popDue() {
		for _, t := range due {
			ts.dispatch(t)
		}
	}
}

// popDue removes and returns the due timers. If there are none, it sets the wakeup for the next
// one.
func (ts *timerScheduler) popDue() []*timer {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	var due []*timer
	now := time.Now()
	for len(ts.queue) > 0 && !ts.queue[0].at.After(now) && !ts.closed {
		due = append(due, heap.Pop(&ts.queue).(*timer)) //nolint:errcheck // the queue holds only timers
	}
	ts.firing = due != nil
	if due == nil && len(ts.queue) > 0 && !ts.closed {
		ts.wakeup.Reset(ts.queue[0].at.Sub(now))
	}
	return due
}

func (ts *timerScheduler) close() {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.closed = true
	if ts.wakeup != nil {
		ts.wakeup.Stop()
	}
}

type timerQueue []*timer

func (q timerQueue) Len() int { return len(q) }

func (q timerQueue) Less(i, j int) bool {
	if q[i].at.Equal(q[j].at) {
		return q[i].order < q[j].order
	}
	return q[i].at.Before(q[j].at)
}

func (q timerQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *timerQueue) Push(x any) {
	t := x.(*timer) //nolint:errcheck // the queue holds only timers
	t.index = len(*q)
	*q = append(*q, t)
}

func (q *timerQueue) Pop() any {
	old := *q
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	t.index = -1
	return t
}
