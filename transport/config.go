package transport

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// ServerConfig bounds what clients may cost. A zero field means its default.
type ServerConfig struct {
	// HeaderBytes bounds the request line and the headers; beyond it 431. Default 64 KiB.
	HeaderBytes int
	// BodyBytes bounds a request body, streamed ones too; beyond it 413. Default 1 GiB.
	BodyBytes int64
	// Connections bounds open connections, sockets included; beyond it new ones
	// are answered 503 and closed, or cut if there are very many. Default 65,536.
	// More than the process may have open files helps nobody.
	Connections int
	// Requests bounds requests under way, whatever they wait for, sockets not
	// included; beyond it 503 at once. A quarter of them may wait for their bodies.
	// Default 16,384.
	Requests int
	// TrustedProxies are networks, as in 10.0.0.0/8, and addresses of proxies that
	// tell in X-Forwarded-For or Forwarded for whom they ask. Default none: whoever
	// has the connection is the client.
	TrustedProxies []string

	// HeaderTimeout bounds the arrival of the headers. Default 10 s.
	HeaderTimeout time.Duration
	// IdleTimeout bounds how long a connection waits for its next request. Default 2 min.
	IdleTimeout time.Duration
	// BodyStall bounds how long a body may send nothing while somebody reads it; beyond it 408. Default 30 s.
	BodyStall time.Duration
	// WriteStall bounds how long a client may take for the next 64 KiB of an
	// answer or of frames; beyond it the connection is cut. Default 30 s.
	WriteStall time.Duration
	// FarewellWait is how long a server that stops waits for clients with quiet
	// connections to ask for something, so that it can tell them to go. Counts from
	// SayFarewell on. Default 2 s.
	FarewellWait time.Duration

	// Hosts lists the names under which clients are served, besides those of this
	// machine and, if others can reach the listener, those that no stranger can have:
	// "example.com", "*.example.com", or "*" for all.
	Hosts []string
	// Origins lists the web origins ("https://app.example.com"), besides the
	// server's own, whose pages may call objects, read their answers and open sockets;
	// "*" allows all.
	Origins []string
	// Home is what is told at / and /objects, and to who asks for a class that there is not.
	Home Home
	// Front returns the program that answers a client's request in place of an object; nil: none, and the
	// path says which object does. It is asked once the request is let in. Pages of all origins may call the
	// program: it answers preflights, and says who may read its answers. A request for a WebSocket can pass
	// through the program to an object, see gateway.ServeThrough. Without Front there are no programs.
	Front func(r *http.Request) http.Handler
	// Classes finds those that only other nodes have. nil: there are no other nodes.
	Classes ClassFinder

	Events Events

	// Ledger counts what clients make the server hold. nil: one of its own.
	Ledger *membudget.Ledger
}

// ClassFinder finds classes that this node does not have; Classes is one.
type ClassFinder interface {
	// Find returns what makes and checks the IDs of a class. The error is
	// actor.ErrUnknownClass only if no node that runs has it.
	Find(ctx context.Context, class string) (record.IDSource, error)
}

// Validate fills in defaults and reports every mistake.
func (c *ServerConfig) Validate() error {
	c.Events = c.Events.orNothing()
	connlimit.OwnLedger(&c.Ledger)
	_, proxies := newProxies(c.TrustedProxies)
	_, doorman := newDoorman(c)
	return errors.Join(
		proxies, doorman,
		connlimit.Default(&c.HeaderBytes, 64<<10, "HeaderBytes"),
		connlimit.Default(&c.BodyBytes, 1<<30, "BodyBytes"),
		connlimit.Default(&c.Connections, 65536, "Connections"),
		connlimit.Default(&c.Requests, 16384, "Requests"),
		connlimit.Default(&c.HeaderTimeout, 10*time.Second, "HeaderTimeout"),
		connlimit.Default(&c.IdleTimeout, 2*time.Minute, "IdleTimeout"),
		connlimit.Default(&c.BodyStall, 30*time.Second, "BodyStall"),
		connlimit.Default(&c.WriteStall, 30*time.Second, "WriteStall"),
		connlimit.Default(&c.FarewellWait, 2*time.Second, "FarewellWait"),
	)
}
