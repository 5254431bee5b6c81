package forward

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Events are optional hooks for metrics. They must not block.
type Events struct {
	Forwarded   func(end End, took time.Duration) // one attempt on a peer has finished
	Retried     func()                            // a rejected request was sent again
	OwnerWaited func(took time.Duration)          // a request had to wait for an owner
}

func (e Events) orNothing() Events {
	if e.Forwarded == nil {
		e.Forwarded = func(End, time.Duration) {}
	}
	if e.Retried == nil {
		e.Retried = func() {}
	}
	if e.OwnerWaited == nil {
		e.OwnerWaited = func(time.Duration) {}
	}
	return e
}

// Outcome is the result of one forwarding attempt.
type End uint8

// The possible outcomes.
const (
	Answered End = iota
	Refused      // certainly not run; can be retried
	Failed       // the owner's runtime returned an error
	Unknown      // may or may not have run
	Cut          // the response broke off after its headers
	Left         // the client disconnected
)

// String returns the metric label.
func (e End) String() string {
	return [...]string{"answered", "refused", "failed", "unknown", "cut", "caller_left"}[e]
}

// Outcomes returns all outcomes.
func Ends() []End {
	return []End{Answered, Refused, Failed, Unknown, Cut, Left}
}

func endOf(err error) End {
	_, refused := errors.AsType[*refusal](err)
	switch {
	case err == nil:
		return Answered
	case errors.Is(err, errCutOff):
		return Cut
	case errors.Is(err, actor.ErrCallerLeft):
		return Left
	case errors.Is(err, actor.ErrOutcomeUnknown):
		return Unknown
	case refused:
		return Refused
	default:
		return Failed
	}
}
