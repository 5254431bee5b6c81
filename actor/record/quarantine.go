package record

import (
	"encoding/binary"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// Quarantine policy. Go code cannot be killed or limited in memory, so one object could crash each
// of its owners in turn. Replicating its QuarantineState stops that cascade.

const (
	quarantineStrikes  = 2
	minQuarantine      = 30 * time.Second // doubles with each further strike
	maxQuarantine      = time.Hour
	quarantineWarnings = 5
	strikeTTL          = 10 * time.Minute // counted from the last strike or the end of its quarantine
	// maxQuarantineLead is how far in the future a stored time can be, unless a wrong clock wrote it.
	maxQuarantineLead = maxQuarantine + time.Minute
)

// QuarantineState is the failure history of an object. The owner stores a crash mark while a
// handler runs for unusually long. If the next owner finds the mark, the handler may have crashed
// the previous owner, so the object gets a strike. Repeated strikes quarantine the object. The zero
// value is not stored. Times are in Unix milliseconds, by the writer's clock.
type QuarantineState struct {
	Class string
	Name  string

	// Marked is the ownership epoch in which the crash mark was set, or 0. Since is when the handler started.
	Marked uint64
	Since  int64

	Warnings    uint8 // see withWarning
	Strikes     uint8
	LastStrike  int64 // time of the last strike or warning
	Quarantines uint8 // consecutive quarantines
	Until       int64 // end of the last quarantine, or 0
}

func (p QuarantineState) normalized() QuarantineState {
	if p.Marked == 0 && p.Strikes == 0 && p.Warnings == 0 {
		return QuarantineState{}
	}
	return p
}

// Unmarked returns the state without its mark.
func (p QuarantineState) Unmarked() QuarantineState {
	p.Marked, p.Since = 0, 0
	return p.normalized()
}

func (p QuarantineState) withoutExpired(now time.Time) QuarantineState {
	last := time.UnixMilli(max(p.LastStrike, p.Until))
	if p.Strikes+p.Warnings > 0 && (now.Sub(last) >= strikeTTL || last.Sub(now) > maxQuarantineLead) {
		p.Warnings = 0
		p.Strikes = 0
		p.LastStrike = 0
		p.Quarantines = 0
		p.Until = 0
	}
	return p.normalized()
}

// WithStrike adds a strike, and starts a quarantine if the threshold is reached.
func (p QuarantineState) WithStrike(now time.Time) QuarantineState {
	p = p.withoutExpired(now)
	p.Strikes, p.LastStrike = min(p.Strikes, quarantineStrikes)+1, now.UnixMilli()
	if p.Strikes < quarantineStrikes {
		return p
	}
	term := maxQuarantine
	if p.Quarantines < 8 { // further doubling would exceed maxQuarantine
		term = min(minQuarantine<<p.Quarantines, maxQuarantine)
		p.Quarantines++
	}
	p.Until = now.Add(term).UnixMilli()
	return p
}

// withWarning records a warning instead of a strike. It is used when a crash left marks on many objects,
// which suggests a slow node rather than a harmful object. Only repeated warnings lead to quarantine.
func (p QuarantineState) withWarning(now time.Time) (next QuarantineState, struck bool) {
	p = p.withoutExpired(now)
	if p.Warnings++; p.Warnings < quarantineWarnings {
		p.LastStrike = now.UnixMilli()
		return p, false
	}
	p.Warnings, p.Strikes = quarantineWarnings, max(p.Strikes, quarantineStrikes-1)
	return p.WithStrike(now), true
}

// HasStaleMark reports whether there is a mark from a different ownership epoch.
func (p QuarantineState) HasStaleMark(ownership uint64) bool {
	return p.Marked != 0 && p.Marked != ownership
}

// AfterTakeover returns the state for a new owner. A stale mark becomes a strike, or a warning if
// manyMarked is set.
func (p QuarantineState) AfterTakeover(ownership uint64, manyMarked bool, now time.Time) (next QuarantineState, struck bool) {
	next = p.withoutExpired(now)
	switch {
	case !p.HasStaleMark(ownership):
	case manyMarked:
		next, struck = next.withWarning(now)
	default:
		next, struck = next.WithStrike(now), true
	}
	return next.Unmarked(), struck
}

// Remaining returns the time left in quarantine. A quarantine that would last longer than any can is
// over, because a clock that was ahead has started it.
func (p QuarantineState) Remaining(now time.Time) (wait time.Duration, quarantined bool) {
	wait = time.UnixMilli(p.Until).Sub(now)
	if p.Strikes < quarantineStrikes || wait > maxQuarantineLead {
		return 0, false
	}
	return wait, wait > 0
}

// QuarantinedObject describes an object whose requests are being rejected.
type QuarantinedObject struct {
	Class   string
	ID      actor.ID
	Name    string
	Strikes int
	Until   time.Time
	Damaged bool // rejected until an operator repairs it; Strikes and Until are zero
}

// AppendQuarantine appends p to dst. The enclosing batch or record supplies the format version.
func AppendQuarantine(dst []byte, p *QuarantineState) []byte {
	dst = field.AppendText(dst, mustFitText(p.Class))
	dst = field.AppendText(dst, mustFitText(p.Name))
	dst = binary.AppendUvarint(dst, p.Marked)
	dst = binary.AppendVarint(dst, p.Since)
	dst = append(dst, p.Warnings<<4|p.Strikes&0xf) // both are below 16
	dst = binary.AppendVarint(dst, p.LastStrike)
	dst = append(dst, p.Quarantines)
	return binary.AppendVarint(dst, p.Until)
}

// ReadQuarantine is the inverse of AppendQuarantine.
func ReadQuarantine(r *field.Reader) QuarantineState {
	p := QuarantineState{
		Class: r.Text(MaxTextBytes), Name: r.Text(MaxTextBytes),
		Marked: r.Uvarint(), Since: r.Varint(),
	}
	counts := r.Byte()
	p.Warnings, p.Strikes = counts>>4, counts&0xf
	p.LastStrike = r.Varint()
	p.Quarantines = r.Byte()
	p.Until = r.Varint()
	return p
}
