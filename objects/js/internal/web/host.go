package web

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Host connects a VM to the runtime. Its methods are called on the goroutine that is using the VM.
type Host interface {
	// Begin registers an asynchronous operation of the current object. If Begin fails, its error is
	// thrown in JavaScript.
	Begin() (AsyncOp, error)
	// BeginTimer is Begin for a timer.
	BeginTimer(options TimerOptions) (AsyncOp, error)
	// AfterCommit calls f once all writes up to the end of this turn are durable. If they fail to
	// commit, f receives an error. f may run on any goroutine. If the activation ends in this turn,
	// f may never run.
	AfterCommit(f func(err error))
	// Log records a console entry of at most 16 KiB, which may span several lines.
	Log(level slog.Level, text string)
	// ReportError records an exception that no caller receives, such as that of a timer or an event
	// listener. It borrows exception.
	ReportError(exception engine.Value)
	// Flag reports whether a compatibility flag is enabled.
	Flag(name string) bool
	// Now is the clock of performance.now.
	Now() time.Time
	// SocketPair creates the two ends of a WebSocketPair.
	SocketPair() (first, second Socket, err error)
	// Upgraded returns the socket for a response of Fetch with status 101, and takes over its body.
	Upgraded(response *http.Response) (Socket, error)
	// Fetch returns the transport for this turn's outgoing requests. It must be safe for concurrent
	// use and must block forbidden addresses.
	Fetch() http.RoundTripper
}

// AsyncOp is an asynchronous operation that an object waits for. It must be ended by exactly one
// call of Cancel or Resume.
type AsyncOp interface {
	// Context is done when the object's activation has ended.
	Context() context.Context
	// AfterCommit calls f, on any goroutine, once the writes that the object made before Begin are
	// durable. If f receives an error, the caller must not send output that depends on them.
	AfterCommit(f func(err error))
	// Cancel ends the operation without a turn. It must be called on the goroutine that is using
	// the VM.
	Cancel()
	// Resume schedules f in a turn of the object and returns immediately. It may be called on any
	// goroutine; callbacks run in the order of the calls. If the activation has ended, f receives
	// an error and may only free values. If the VM is closed, f never runs.
	Resume(f func(ended error))
}

// Socket is the Go side of a JavaScript WebSocket. Errors from its methods are thrown in
// JavaScript.
type Socket interface {
	// Accept starts delivering events to self, the JavaScript WebSocket object. It borrows self.
	Accept(self engine.Value) error
	// Send sends text, or data if binary is true. It may retain data.
	Send(text string, data []byte, binary bool) error
	// Close starts the closing handshake. The arguments are already validated. If code is 0, the
	// Close frame has no status code.
	Close(code int, reason string) error
	// Attach borrows v and keeps a copy until the socket closes. Attachment returns that copy, or null.
	Attach(v engine.Value) error
	Attachment() (engine.Value, error)
	// ReadyState returns WebSocket.readyState, from 0 to 3.
	ReadyState() int
	// Protocol returns the negotiated subprotocol, or "".
	Protocol() string
}
