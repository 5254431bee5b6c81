package httpio

import (
	"errors"
	"net/http"
	"time"
)

var errUpgraded = errors.New("transport: connection was upgraded to a WebSocket")

// StatusWriter is the ResponseWriter passed to the runtime. It records the response status. It does
// not send status 101, because the gateway writes the WebSocket handshake later.
type StatusWriter struct {
	http.ResponseWriter

	Body   *TimeoutBody // the request body, or nil
	Editor HeaderEditor // optional

	Status   int  // 0 until the final headers are written
	Upgraded bool // WriteHeader(101) was called
}

// HeaderEditor edits the headers of a response just before they are written.
type HeaderEditor interface {
	// FinishHeaders reports whether to close the connection after the response.
	FinishHeaders(h http.Header) (last bool)
}

// WriteHeader implements http.ResponseWriter.
func (r *StatusWriter) WriteHeader(status int) {
	if status == http.StatusSwitchingProtocols {
		r.Upgraded = true
		return
	}
	if r.Upgraded {
		return
	}
	if r.Status == 0 && status >= http.StatusOK {
		r.Status = status
		r.finishHeaders(status)
	}
	r.ResponseWriter.WriteHeader(status)
}

func (r *StatusWriter) finishHeaders(status int) {
	h := r.Header()
	if h.Get("Content-Type") == "" && status != http.StatusNoContent && status != http.StatusNotModified {
		// Prevent content sniffing, which could turn user text into HTML on the origin that all
		// objects share.
		h.Set("Content-Type", "text/plain; charset=utf-8")
	}
	last := r.Editor != nil && r.Editor.FinishHeaders(h)
	// An unread body would be mistaken for the next request.
	if last || r.Body != nil && !r.Body.complete() {
		h.Set("Connection", "close")
	}
}

// Write implements http.ResponseWriter.
func (r *StatusWriter) Write(p []byte) (int, error) {
	if r.Upgraded {
		return 0, errUpgraded
	}
	if r.Status == 0 {
		r.WriteHeader(http.StatusOK)
	}
	return r.ResponseWriter.Write(p)
}

// FlushError sends what was written so far.
func (r *StatusWriter) FlushError() error {
	if r.Upgraded {
		return errUpgraded
	}
	if r.Status == 0 {
		r.WriteHeader(http.StatusOK)
	}
	return http.NewResponseController(r.ResponseWriter).Flush()
}

// Flush implements http.Flusher. The next Write reports any error.
func (r *StatusWriter) Flush() { _ = r.FlushError() }

// SetReadDeadline supports http.ResponseController. It combines t with the body's stall timeout.
func (r *StatusWriter) SetReadDeadline(t time.Time) error {
	if r.Body == nil {
		return http.ErrNotSupported
	}
	r.Body.setLimit(t)
	return nil
}

// Unwrap lets http.ResponseController reach the connection.
func (r *StatusWriter) Unwrap() http.ResponseWriter { return r.ResponseWriter }
