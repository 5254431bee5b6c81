package forward

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/transport/admission"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// maxLinkRequests limits the requests in flight on one link. It is four times the default limit
	// of a public listener, because calls between objects also use the link.
	maxLinkRequests = 1 << 16
	// closeWait is how long Shutdown waits for peers to close their links after the last response.
	closeWait = time.Second
)

// ServerConfig configures a Server. Only Local and Log are required.
type ServerConfig struct {
	Local     ObjectHost
	Hints     link.OwnerHintExchanger // lets rejections name the current owner
	Admission *admission.Queue        // admits the requests of clients; calls between objects bypass it
	PublicURL string                  // of this node; peers pass it on for direct routing
	Budget    *membudget.Budget       // charged for buffered bodies
	Tracer    *tracing.Tracer
	Log       *slog.Logger
}

// Server runs forwarded requests on local objects. If this node does not own the object, the
// request is rejected instead of being forwarded a second time.
type Server struct {
	cfg      ServerConfig
	requests sync.WaitGroup
	serving  sync.WaitGroup // the links' goroutines

	mu      sync.Mutex // guards the following fields, and orders Add before Wait
	links   map[*inboundLink]struct{}
	closing bool
}

// NewServer returns a server.
func NewServer(cfg ServerConfig) *Server {
	connlimit.DefaultBudget(&cfg.Budget)
	return &Server{cfg: cfg, links: make(map[*inboundLink]struct{})}
}

// Accept takes over a connection from a peer. It does not block.
func (s *Server) Accept(conn net.Conn) {
	l := &inboundLink{
		server: s, conn: wire.NewMultiplexedConn(conn, 0, heartbeat, s.cfg.Budget, nil), requests: make(map[uint64]*inboundRequest),
	}
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		conn.Close() //nolint:errcheck // the connection is being discarded
		return
	}
	defer s.mu.Unlock()
	s.links[l] = struct{}{}
	s.serving.Go(func() { l.conn.ReceiveLoop(l.handle) })
	s.serving.Go(func() {
		l.conn.SendLoop()
		l.cancelRequests() // not after ReceiveLoop, which may block in closing the connection
		s.cfg.Log.Debug("inbound request link closed", "cause", l.conn.Cause)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.links, l)
	})
}

// Shutdown rejects new requests and waits for those in flight. It aborts them when ctx is done.
// Peers close their links once they have all responses, so no request gets an unknown outcome.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closing = true
	for l := range s.links {
		l.conn.Send(wire.StreamID{}, []byte{wire.KindGoAway})
	}
	s.mu.Unlock()
	defer context.AfterFunc(ctx, s.abort)()
	s.requests.Wait()
	err := ctx.Err()
	defer time.AfterFunc(closeWait, s.abort).Stop()
	s.serving.Wait()
	if err != nil {
		return fmt.Errorf("transport: wait for forwarded requests to finish: %w", err)
	}
	return nil
}

func (s *Server) abort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.links {
		l.conn.Abort(problem.ErrClosed)
	}
}

// begin registers a request, unless the server is shutting down.
func (s *Server) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closing {
		s.requests.Add(1)
	}
	return !s.closing
}

// errorMessage encodes an error of the runtime.
func (s *Server) errorMessage(object actor.ID, err error) []byte {
	failure := wire.Error{Header: make(http.Header)}
	problem.SetHeader(failure.Header, err)
	if s.cfg.Hints != nil && (errors.Is(err, actor.ErrNotOwner) || errors.Is(err, actor.ErrClosing)) {
		if hint, ok := s.cfg.Hints.Hint(object); ok {
			failure.Hint = hint
		}
	}
	return wire.AppendError(nil, failure)
}

// inboundLink is the owner's end of a request link.
type inboundLink struct {
	server *Server
	conn   *wire.MultiplexedConn

	mu       sync.Mutex                 // guards requests; taken before Server.mu
	requests map[uint64]*inboundRequest // nil once the link is broken
}

// handle processes a message from the gateway. It does not block.
func (l *inboundLink) handle(id wire.StreamID, message []byte) error {
	switch message[0] {
	case wire.KindPing:
		if len(message) != 2 || message[1] != wire.RequestVersion {
			return fmt.Errorf("%w: unsupported version of the request link", wire.ErrProtocol)
		}
		l.conn.Send(id, append([]byte{wire.KindPong}, l.server.cfg.PublicURL...))
	case wire.KindRequest:
		return l.open(id, message[1:])
	case wire.KindSegment, wire.KindWindow, wire.KindCancel:
		l.mu.Lock()
		in := l.requests[id.Gateway]
		l.mu.Unlock()
		switch {
		case in == nil: // the response is complete
		case message[0] == wire.KindCancel:
			in.abort(actor.ErrCallerLeft)
		default:
			return in.handle(message)
		}
	default:
		return fmt.Errorf("%w: unknown message kind %d from gateway", wire.ErrProtocol, message[0])
	}
	return nil
}

// open starts a request on its own goroutine.
func (l *inboundLink) open(id wire.StreamID, body []byte) error {
	request, err := wire.DecodeRequest(body)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.requests == nil:
	case l.requests[id.Gateway] != nil || len(request.Body.Data) > smallBytes:
		return fmt.Errorf("%w: duplicate request, or body data beyond its window", wire.ErrProtocol)
	case len(l.requests) >= maxLinkRequests:
		l.conn.Send(id, l.server.errorMessage(id.Object, actor.ErrOverloaded))
	case !l.server.begin():
		l.conn.Send(id, l.server.errorMessage(id.Object, actor.ErrClosing))
	default:
		in := newInboundRequest(l, id, &request)
		l.requests[id.Gateway] = in
		go in.serve()
	}
	return nil
}

func (l *inboundLink) remove(in *inboundRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.requests, in.id.Gateway)
	l.server.requests.Done()
}

func (l *inboundLink) cancelRequests() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range l.requests {
		in.abort(l.conn.Cause)
	}
	l.requests = nil
}
