package web

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Host is how the JavaScript of one VM reaches the world outside. Its methods are called on the goroutine that uses the VM.
type Host interface { //nolint:interfacebloat // it is all that lies outside of the VM
	// Begin registers work outside of the VM, for which the object whose turn it is waits. what is one of the constants
	// below. An error is thrown at the caller.
	Begin(what string) (Work, error)
	// Emit has f run, on any goroutine, when all writes up to the end of this turn are durable. With an error they are lost; if the
	// activation ends in this turn f may never run.
	Emit(f func(err error))
	// Log takes an entry of the console: at most 16 KiB of text, perhaps with several lines.
	Log(level slog.Level, text string)
	// Flag reports whether a compatibility flag is in force for the program.
	Flag(name string) bool
	// Now is the clock of performance.now.
	Now() time.Time
	// SocketPair makes what is behind the two ends of a new WebSocketPair.
	SocketPair() (client, server Socket, err error)
	// Fetch returns what sends the outgoing requests of this turn, each one hop. It must be safe for many goroutines, and guard the network.
	Fetch() http.RoundTripper
}

// Kinds of work, as Host.Begin is told.
const (
	WorkFetch    = "fetch"
	WorkTimer    = "timer"
	WorkBody     = "body"     // the next piece of a body that comes in
	WorkResponse = "response" // a body that JavaScript makes piece by piece
	WorkCrypto   = "crypto"
	WorkSignal   = "signal" // the client of a request whose signal a program uses
)

// Work is work outside of a VM that one object waits for.
type Work interface {
	// Context is done when the object's activation has ended.
	Context() context.Context
	// Emit has f run, on any goroutine, when all writes that the object made before Begin are durable. With an error they are
	// lost, and nothing that follows from them may leave.
	Emit(f func(err error))
	// Drop ends work that has become pointless, without a turn. It is called on the goroutine that uses the VM.
	Drop()
	// Resume has f run in a turn of the object, and does not wait for that. Each Work is ended by one call of Drop or, from any
	// goroutine, of Resume. Of two calls one after the other the first f runs first. If the activation has ended, f gets an error and may
	// only free values; if the VM is closed, f never runs.
	Resume(f func(ended error))
}

// Socket is what stands behind a JavaScript WebSocket. Errors are thrown at the program.
type Socket interface { //nolint:interfacebloat // it is what a WebSocket is
	// Accept begins delivery to the listeners of self, the JavaScript object, which it borrows.
	Accept(self engine.Value) error
	// Send sends text, or data if binary is true, which it may keep.
	Send(text string, data []byte, binary bool) error
	// Close begins to close the socket. Both values are checked; code 0 is none.
	Close(code int, reason string) error
	// Attach keeps a copy of v, which it borrows, as long as the socket is open; Attachment returns it.
	Attach(v engine.Value) error
	Attachment() (engine.Value, error)
	// ReadyState is 0 to 3, as the constants of WebSocket are.
	ReadyState() int
	// Protocol is the subprotocol that was agreed on, or "".
	Protocol() string
}
