package forward

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const headerTimeout = 10 * time.Second

// bodyStall limits each wait for body data. The forwarding node normally times out first.
const bodyStall = time.Minute

// Server runs forwarded requests on local objects. If this node does not own the object, the
// request is rejected instead of being forwarded a second time.
type Server struct {
	local    ObjectHost
	log      *slog.Logger
	http     *http.Server
	incoming *link.Listener
	hints    link.OwnerHintExchanger // optional
}

// NewServer returns a server. If hints is not nil, rejections name the current owner.
func NewServer(local ObjectHost, hints link.OwnerHintExchanger, log *slog.Logger) *Server {
	s := &Server{local: local, hints: hints, log: log, incoming: link.NewListener()}
	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       2 * idleTime, // longer than the client's idle time, so that a close does not race with a request
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	return s
}

// Accept takes over a connection from a peer.
func (s *Server) Accept(conn net.Conn) { s.incoming.Push(conn) }

// Serve serves until Shutdown.
func (s *Server) Serve() error {
	if err := s.http.Serve(s.incoming); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("transport: serve peers: %w", err)
	}
	return nil
}

// Shutdown waits for the requests in flight, and aborts them when ctx is done.
func (s *Server) Shutdown(ctx context.Context) error {
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("transport: wait for forwarded requests to finish: %w", err), s.http.Close())
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rc := http.NewResponseController(w)
	_ = rc.EnableFullDuplex() // always possible with HTTP/1.1
	a := &peerResponseWriter{StatusWriter: httpio.StatusWriter{ResponseWriter: w}}
	if r.Body != nil && r.Body != http.NoBody {
		a.Body = httpio.NewBody(r.Body, rc, bodyStall, nil)
		defer a.Body.Finish()
		r = r.WithContext(r.Context()) // copy the request, because net/http needs the original Body to close gracefully
		r.Body = a.Body
	}
	target, socket, err := s.decodeRequest(r)
	if err != nil {
		s.log.Warn("malformed request from peer", "error", err)
		s.writeError(a, target.ID, err)
		return
	}
	if text := r.Header.Get(headerPlace); text != "" {
		place, err := parsePlace(text)
		if err != nil {
			s.writeError(a, target.ID, err)
			return
		}
		r = r.WithContext(callorder.WithPosition(r.Context(), func() callorder.Position { return place }))
		r.Header.Del(headerPlace)
	} else if from := connlimit.ParseAddress(r.RemoteAddr); from.IsValid() {
		r = r.WithContext(requestmeta.WithClientIP(r.Context(), connlimit.ClientAddress(from)))
	}
	err = s.local.Dispatch(a, r, target, socket)
	if errors.Is(err, actor.ErrCallerLeft) {
		panic(http.ErrAbortHandler)
	}
	switch {
	case err != nil:
		s.writeError(a, target.ID, err)
	case a.Status == 0:
		a.WriteHeader(http.StatusOK)
	}
}

func (s *Server) writeError(w *peerResponseWriter, object actor.ID, err error) {
	if w.Body != nil {
		w.Body.Finish() // a pending Read would block the response
	}
	clear(w.Header())
	w.runtimeError = true
	problem.SetHeader(w.Header(), err)
	if s.hints != nil && (errors.Is(err, actor.ErrNotOwner) || errors.Is(err, actor.ErrClosing)) {
		if hint, ok := s.hints.Hint(object); ok {
			w.Header().Set(headerOwner, formatHint(hint))
		}
	}
	w.WriteHeader(http.StatusServiceUnavailable)
}

// decodeRequest extracts the forwarding headers and restores the client's request.
func (s *Server) decodeRequest(r *http.Request) (target record.Target, socket actor.SocketID, err error) {
	h := r.Header
	target.Class = h.Get(link.HeaderClass)
	if target.ID, err = s.local.IDsFrom(target.Class).Parse(h.Get(link.HeaderObject)); err != nil {
		return target, socket, err
	}
	if target.Name, err = url.PathUnescape(h.Get(link.HeaderName)); err != nil {
		return target, socket, actor.ErrBadName
	}
	if text := h.Get(headerSocket); text != "" {
		id, err := hex.DecodeString(text)
		if err != nil || len(id) != len(socket) {
			return target, socket, fmt.Errorf("%w: socket %q", actor.ErrBadID, text)
		}
		socket = actor.SocketID(id)
		h.Set("Connection", "Upgrade")
		h.Set("Upgrade", h.Get(headerSwitch))
	}
	r.RemoteAddr = h.Get(headerClient)
	for _, own := range []string{link.HeaderClass, link.HeaderObject, link.HeaderName, headerSocket, headerClient, headerSwitch} {
		h.Del(own)
	}
	return target, socket, nil
}

// peerResponseWriter encodes status 101 as a 200 with a header, because the peer connection is not
// upgraded.
type peerResponseWriter struct {
	httpio.StatusWriter

	runtimeError bool // the response comes from the runtime, not the object
}

// WriteHeader implements http.ResponseWriter.
func (a *peerResponseWriter) WriteHeader(status int) {
	if !a.runtimeError {
		// An object must not be able to fake a rejection, which would cause a retry.
		for _, own := range []string{problem.HeaderError, problem.HeaderReason, headerOwner, headerSwitch} {
			a.Header().Del(own)
		}
	}
	if status == http.StatusSwitchingProtocols {
		a.Header().Set(headerSwitch, "websocket")
		status = http.StatusOK
	}
	a.StatusWriter.WriteHeader(status)
}
