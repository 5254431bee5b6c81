package host

import (
	"fmt"
	"time"
)

// eventState is the scheduling state of an event. Only inputGate changes it.
type eventState uint8

const (
	eventQueued   eventState = iota // it has not started
	eventParked                     // a continuation that waits for its operation or timer, without a goroutine
	eventResumed                    // such a continuation that now waits for the input gate
	eventRunning                    // it holds the input gate
	eventYielded                    // at a yield point, or waiting for the gate after one
	eventAwaiting                   // like eventYielded, in PendingOperation.Await; other events act on its behalf
	eventFinished
)

// canBecome reports whether a transition is legal. A yielded event finishes if its activation ends.
func (s eventState) canBecome(next eventState) bool {
	switch s {
	case eventQueued:
		return next == eventRunning || next == eventParked
	case eventParked:
		return next == eventResumed || next == eventFinished
	case eventResumed:
		return next == eventRunning
	case eventRunning:
		return next == eventYielded || next == eventAwaiting || next == eventFinished
	case eventYielded, eventAwaiting:
		return next == eventRunning || next == eventFinished
	default:
		return false
	}
}

// eventProgress is the scheduling state of an event. Times come from runnerPool.now.
type eventProgress struct {
	posted time.Duration
	began  time.Duration // when it first held the gate, or was parked
	// since is the time from which a drain counts the event's age. A continuation of a running handler has
	// its own, and so does a tick. Any other continuation inherits it.
	since time.Duration
	due   time.Duration // of a timer; otherwise 0

	ran     time.Duration // how long its code has run, as of the last call of stopRunning
	running time.Duration // when it last entered eventRunning

	arrival    uint64           // its place in the mailbox; 0 if it was put at the front
	resume     chan struct{}    // capacity 1; signals that the gate was reacquired
	section    *criticalSection // the critical section at the last yield point, or nil
	wakeup     *time.Timer      // stopped if the activation ends first; nil unless the event belongs to a Timer
	blockDepth int32            // nesting depth of BlockConcurrencyWhile
	reserved   int32            // bytes counted by writeThrottle

	state    eventState
	repeats  bool // it is a tick
	ofTick   bool // it is a tick, or descends from one
	reported bool // the watchdog has logged its stack
}

func (p *eventProgress) become(next eventState) {
	if !p.state.canBecome(next) {
		panic(fmt.Sprintf("actor: an event in state %d cannot enter state %d", p.state, next))
	}
	p.state = next
}

func (p *eventProgress) run(now time.Duration) {
	p.become(eventRunning)
	p.running = now
}

// stopRunning must be called before the event yields or finishes.
func (p *eventProgress) stopRunning(now time.Duration) {
	if p.state == eventRunning {
		p.ran += now - p.running
	}
}

// parked reports whether the event is a continuation that has not started.
func (p *eventProgress) parked() bool { return p.state == eventParked || p.state == eventResumed }

func (p *eventProgress) yielded() bool { return p.state == eventYielded || p.state == eventAwaiting }

func (p *eventProgress) finished() bool { return p.state == eventFinished }

// inherit sets the age of a continuation that the running event by has started.
func (p *eventProgress) inherit(by *event, now time.Duration) {
	p.since, p.ofTick = by.progress.since, by.progress.ofTick
	if by.isFirst() || !by.running().completed && !p.ofTick {
		p.since = now
	}
}
