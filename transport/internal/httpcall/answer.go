package httpcall

import (
	"errors"
	"net/http"
	"time"
)

var errHandedOver = errors.New("transport: the connection has become a WebSocket")

// Answer is the ResponseWriter that the runtime writes to. It remembers the status, and
// keeps a 101 to itself: the handshake of a WebSocket is written when the runtime has
// returned, or goes another way.
type Answer struct {
	http.ResponseWriter

	// Fixed before the first use.
	Body    *Body   // nil: the request has none
	Dresser Dresser // nil: nothing is added

	Status   int  // of the final head; 0 until it is written
	Switched bool // 101 was asked for
}

// Dresser adds to the head of an answer what those who get it have to know.
type Dresser interface {
	// Dress reports whether the connection ends with this answer.
	Dress(h http.Header) (last bool)
}

// WriteHeader implements http.ResponseWriter.
func (a *Answer) WriteHeader(status int) {
	if status == http.StatusSwitchingProtocols {
		a.Switched = true
		return
	}
	if a.Switched {
		return
	}
	if a.Status == 0 && status >= http.StatusOK {
		a.Status = status
		a.finishHead(status)
	}
	a.ResponseWriter.WriteHeader(status)
}

func (a *Answer) finishHead(status int) {
	h := a.Header()
	if h.Get("Content-Type") == "" && status != http.StatusNoContent && status != http.StatusNotModified {
		// No browser may guess what it is: a user's text that begins like a page would
		// become one, of the origin that all objects share.
		h.Set("Content-Type", "text/plain; charset=utf-8")
	}
	last := a.Dresser != nil && a.Dresser.Dress(h)
	// The rest of a body would come before the next request, and it is not settled who
	// reads it.
	if last || a.Body != nil && !a.Body.complete() {
		h.Set("Connection", "close")
	}
}

// Write implements http.ResponseWriter.
func (a *Answer) Write(p []byte) (int, error) {
	if a.Switched {
		return 0, errHandedOver
	}
	if a.Status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	return a.ResponseWriter.Write(p)
}

// FlushError sends what was written so far.
func (a *Answer) FlushError() error {
	if a.Switched {
		return errHandedOver
	}
	if a.Status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	return http.NewResponseController(a.ResponseWriter).Flush()
}

// Flush implements http.Flusher. An error comes back with the next Write.
func (a *Answer) Flush() { _ = a.FlushError() }

// SetReadDeadline bounds the reading of the request's body. It is found by
// http.ResponseController, and goes through the body because that has a deadline
// of its own.
func (a *Answer) SetReadDeadline(t time.Time) error {
	if a.Body == nil {
		return http.ErrNotSupported
	}
	a.Body.setLimit(t)
	return nil
}

// Unwrap lets http.ResponseController reach the connection.
func (a *Answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }
