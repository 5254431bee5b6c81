package record

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// A Go loop cannot be ended and a class's memory cannot be bounded, so an object
// may take its node down, and the next one, and so on. What keeps that from
// going on for ever is that its record of poison is durable and moves with it.

const (
	quarantineStrikes = 2
	firstQuarantine   = 30 * time.Second // doubles with each strike that follows
	lastQuarantine    = time.Hour
	quarantineDoubts  = 5                // each for a mark that was one of many
	strikeLapse       = 10 * time.Minute // after the last strike, or the quarantine that it brought
)

// QuarantineState is what the state keeps of an object that may harm its node. The
// zero value, which is not stored, is that of nearly all objects. Times are
// milliseconds of the Unix epoch by the clock of the owner that wrote them.
type QuarantineState struct {
	Class string
	Name  string

	// Marked is the ownership under which a handler runs that has run for long, 0
	// if none does; Since is when it began.
	Marked uint64
	Since  int64

	Warnings    uint8 // marks that were one of many, up to quarantineDoubts
	Strikes     uint8
	LastStrike  int64 // the last strike, or doubt
	Quarantines uint8 // that followed each other
	Until       int64 // the end of the last one; 0 = there was none
}

// trimmed is the zero value if there is nothing to remember.
func (p QuarantineState) trimmed() QuarantineState {
	if p.Marked == 0 && p.Strikes == 0 && p.Warnings == 0 {
		return QuarantineState{}
	}
	return p
}

// Unmarked is the record when no handler runs.
func (p QuarantineState) Unmarked() QuarantineState {
	p.Marked, p.Since = 0, 0
	return p.trimmed()
}

// lapsed is the record without strikes and doubts that were long enough ago.
func (p QuarantineState) lapsed(now time.Time) QuarantineState {
	last := time.UnixMilli(max(p.LastStrike, p.Until))
	if p.Strikes+p.Warnings > 0 && now.Sub(last) >= strikeLapse {
		p.Warnings = 0
		p.Strikes = 0
		p.LastStrike = 0
		p.Quarantines = 0
		p.Until = 0
	}
	return p.trimmed()
}

// WithStrike is the record after one strike more.
func (p QuarantineState) WithStrike(now time.Time) QuarantineState {
	p = p.lapsed(now)
	p.Strikes, p.LastStrike = min(p.Strikes, quarantineStrikes)+1, now.UnixMilli()
	if p.Strikes < quarantineStrikes {
		return p
	}
	term := lastQuarantine
	if p.Quarantines < 8 { // 30 s, 1 min ... 64 min are all that matter
		term = min(firstQuarantine<<p.Quarantines, lastQuarantine)
		p.Quarantines++
	}
	p.Until = now.Add(term).UnixMilli()
	return p
}

// withDoubt is the record after a mark that was one of many. They are no strikes, as the
// node was slow rather than each object harmful, but an object that is among them
// again and again is refused all the same.
func (p QuarantineState) withDoubt(now time.Time) (doubted QuarantineState, struck bool) {
	p = p.lapsed(now)
	if p.Warnings++; p.Warnings < quarantineDoubts {
		p.LastStrike = now.UnixMilli()
		return p, false
	}
	p.Warnings, p.Strikes = quarantineDoubts, max(p.Strikes, quarantineStrikes-1)
	return p.WithStrike(now), true
}

// HasStaleMark reports whether an ownership that is over has left a mark behind.
func (p QuarantineState) HasStaleMark(ownership uint64) bool {
	return p.Marked != 0 && p.Marked != ownership
}

// AfterTakeover is the record as an owner takes it over: a mark that another ownership
// left behind is a strike, because the handler's end was not seen, unless it was one of many.
func (p QuarantineState) AfterTakeover(ownership uint64, crowded bool, now time.Time) (judged QuarantineState, struck bool) {
	judged = p.lapsed(now)
	switch {
	case !p.HasStaleMark(ownership):
	case crowded:
		judged, struck = judged.withDoubt(now)
	default:
		judged, struck = judged.WithStrike(now), true
	}
	return judged.Unmarked(), struck
}

// Remaining says for how long the object is still refused. Another owner's clock
// may have been wrong, so it is never longer than the longest quarantine.
func (p QuarantineState) Remaining(now time.Time) (wait time.Duration, refused bool) {
	if p.Strikes < quarantineStrikes {
		return 0, false
	}
	wait = min(time.UnixMilli(p.Until).Sub(now), lastQuarantine)
	return wait, wait > 0
}

// QuarantinedObject is an object that is refused.
type QuarantinedObject struct {
	Class   string
	ID      actor.ID
	Name    string
	Strikes int
	Until   time.Time
	Damaged bool // rejected until an operator repairs it; Strikes and Until are zero
}
