package forward

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// MetricHooks are optional hooks for metrics. They must not block.
type MetricHooks struct {
	Forwarded   func(end AttemptOutcome, took time.Duration) // one attempt on a peer has finished
	Retried     func()                                       // a rejected request was sent again
	OwnerWaited func(took time.Duration)                     // a request had to wait for an owner
}

func (e MetricHooks) withDefaults() MetricHooks {
	if e.Forwarded == nil {
		e.Forwarded = func(AttemptOutcome, time.Duration) {}
	}
	if e.Retried == nil {
		e.Retried = func() {}
	}
	if e.OwnerWaited == nil {
		e.OwnerWaited = func(time.Duration) {}
	}
	return e
}

// AttemptOutcome is the result of one forwarding attempt.
type AttemptOutcome uint8

// The possible outcomes.
const (
	Responded AttemptOutcome = iota
	Rejected                 // certainly not run; can be retried
	Failed                   // the owner's runtime returned an error
	Unknown                  // may or may not have run
	Aborted                  // the response broke off after its headers
	Canceled                 // the client disconnected
)

// String returns the metric label.
func (e AttemptOutcome) String() string {
	return [...]string{"responded", "rejected", "failed", "unknown", "aborted", "canceled"}[e]
}

// Outcomes returns all outcomes.
func Outcomes() []AttemptOutcome {
	return []AttemptOutcome{Responded, Rejected, Failed, Unknown, Aborted, Canceled}
}

func outcomeOf(err error) AttemptOutcome {
	_, rejected := errors.AsType[*rejectedError](err)
	switch {
	case err == nil:
		return Responded
	case errors.Is(err, errResponseAborted):
		return Aborted
	case errors.Is(err, actor.ErrCallerLeft):
		return Canceled
	case errors.Is(err, actor.ErrOutcomeUnknown):
		return Unknown
	case rejected:
		return Rejected
	default:
		return Failed
	}
}

var errResponseAborted = errors.New("transport: response aborted")

// retryMetrics reports a request's retries and its wait for an owner.
type retryMetrics struct {
	events    *MetricHooks
	sends     int
	waitStart time.Time // start of the first wait; zero if none
	sent      time.Time // start of the latest attempt that followed a wait
}

func (t *retryMetrics) send() {
	if t.sends++; t.sends > 1 {
		t.events.Retried()
	}
	if !t.waitStart.IsZero() {
		t.sent = time.Now()
	}
}

func (t *retryMetrics) wait() {
	if t.waitStart.IsZero() {
		t.waitStart = time.Now()
	}
}

func (t *retryMetrics) finish() {
	if t.waitStart.IsZero() {
		return
	}
	found := t.sent
	if found.IsZero() {
		found = time.Now()
	}
	t.events.OwnerWaited(found.Sub(t.waitStart))
}
