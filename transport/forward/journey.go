package forward

import (
	"errors"
	"time"
)

var errCutOff = errors.New("transport: response aborted")

// retryTracker reports a request's retries and its wait for an owner.
type journey struct {
	events *Events
	sends  int
	astray time.Time // start of the first wait; zero if none
	sent   time.Time // the last attempt after a wait
}

func (j *journey) send() {
	if j.sends++; j.sends > 1 {
		j.events.Retried()
	}
	if !j.astray.IsZero() {
		j.sent = time.Now()
	}
}

func (j *journey) wait() {
	if j.astray.IsZero() {
		j.astray = time.Now()
	}
}

// finish reports the time spent waiting for an owner, if any.
func (j *journey) over() {
	if j.astray.IsZero() {
		return
	}
	found := j.sent
	if found.IsZero() {
		found = time.Now()
	}
	j.events.OwnerWaited(found.Sub(j.astray))
}
