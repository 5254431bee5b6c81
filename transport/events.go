package transport

import "time"

// Events are optional hooks for metrics. They must not block.
type Events struct {
	ConnOpened   func()
	ConnClosed   func()
	ConnRejected func()           // the connection limit was reached
	Requests     func(change int) // requests in flight changed by +1 or -1
	// RequestDone reports a finished request. class is empty unless it exists, which limits label
	// cardinality. status is 101 for a WebSocket and 0 for an aborted response. code is one of
	// problem.Codes, or empty if the object responded.
	RequestDone func(class string, status int, code string, took time.Duration)
}

func (e Events) withDefaults() Events {
	nothing := func() {}
	if e.ConnOpened == nil {
		e.ConnOpened = nothing
	}
	if e.ConnClosed == nil {
		e.ConnClosed = nothing
	}
	if e.ConnRejected == nil {
		e.ConnRejected = nothing
	}
	if e.Requests == nil {
		e.Requests = func(int) {}
	}
	if e.RequestDone == nil {
		e.RequestDone = func(string, int, string, time.Duration) {}
	}
	return e
}
