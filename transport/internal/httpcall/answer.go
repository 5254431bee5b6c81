package httpcall

import (
	"errors"
	"net/http"
	"time"
)

var errHandedOver = errors.New("transport: connection was upgraded to a WebSocket")

// Response is the ResponseWriter passed to the runtime. It records the status and intercepts 101,
// because the WebSocket handshake is written later.
type Answer struct {
	http.ResponseWriter

	Body    *Body   // the request body, or nil
	Dresser Dresser // optional

	Status   int  // 0 until the final headers are written
	Switched bool // WriteHeader(101) was called
}

// HeaderHook edits the headers of a response just before they are written.
type Dresser interface {
	// FinishHeaders reports whether to close the connection after the response.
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
		// Prevent content sniffing, which could turn user text into HTML on the origin that all
		// objects share.
		h.Set("Content-Type", "text/plain; charset=utf-8")
	}
	last := a.Dresser != nil && a.Dresser.Dress(h)
	// An unread body would be mistaken for the next request.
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

// Flush implements http.Flusher. The next Write reports any error.
func (a *Answer) Flush() { _ = a.FlushError() }

// SetReadDeadline supports http.ResponseController. It combines t with the body's stall timeout.
func (a *Answer) SetReadDeadline(t time.Time) error {
	if a.Body == nil {
		return http.ErrNotSupported
	}
	a.Body.setLimit(t)
	return nil
}

// Unwrap lets http.ResponseController reach the connection.
func (a *Answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }
