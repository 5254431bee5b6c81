package gateway

import "sync/atomic"

// liveness detects dead clients and stalled messages. The reader updates it and the pinger checks
// it, without a lock.
type pulse struct {
	arrives atomic.Int32 // state of the incoming message
	heard   atomic.Bool  // the client was active since the last check
	busy    atomic.Bool  // the reader waits for the object, not for the client

	pinged bool // owned by the pinger
}

// States of the incoming message.
const (
	arrivalNone  = iota
	arrivalMoves // made progress since the last check
	arrivalSeen  // no progress since the last check
)

type verdict uint8

const (
	alive   verdict = iota
	stalled         // its message made too little progress
	silent          // nothing received since the last ping
)

func (p *pulse) moves() { p.arrives.Store(arrivalMoves) }

func (p *pulse) ends() { p.arrives.Store(arrivalNone) }

func (p *pulse) beat() { p.heard.Store(true) }

// pause suspends the checks while the reader waits for the object.
func (p *pulse) pause() { p.busy.Store(true) }

func (p *pulse) resume() {
	p.heard.Store(true) // before busy, so that the pinger does not count the wait as silence
	p.busy.Store(false)
}

// check is called once per ping interval, unless paused.
func (p *pulse) look() verdict {
	if !p.arrives.CompareAndSwap(arrivalMoves, arrivalSeen) && p.arrives.Load() == arrivalSeen {
		return stalled
	}
	if heard := p.heard.Swap(false); p.pinged && !heard {
		return silent
	}
	p.pinged = true
	return alive
}
