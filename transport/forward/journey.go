package forward

import (
	"errors"
	"time"
)

var errResponseAborted = errors.New("transport: response aborted")

// retryTracker reports a request's retries and its wait for an owner.
type retryTracker struct {
	events    *Events
	sends     int
	waitStart time.Time // start of the first wait; zero if none
	sent      time.Time // the last attempt after a wait
}

func (t *retryTracker) send() {
	if t.sends++; t.sends > 1 {
		t.events.Retried()
	}
	if !t.waitStart.IsZero() {
		t.sent = time.Now()
	}
}

func (t *retryTracker) wait() {
	if t.waitStart.IsZero() {
		t.waitStart = time.Now()
	}
}

// finish reports the time spent waiting for an owner, if any.
func (t *retryTracker) finish() {
	if t.waitStart.IsZero() {
		return
	}
	found := t.sent
	if found.IsZero() {
		found = time.Now()
	}
	t.events.OwnerWaited(found.Sub(t.waitStart))
}
