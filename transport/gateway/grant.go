package gateway

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Grant is the permission under which a client has opened a socket. auth.Grant implements it.
type Grant interface {
	// Expires returns when the permission ends unless it is refreshed, or the zero time.
	Expires() time.Time
	// Check returns an error if the permission has ended. It must not block.
	Check() error
	// Refresh extends the permission with a new token.
	Refresh(ctx context.Context, token string) error
}

type grantKey struct{}

type sizedGrant struct {
	grant Grant
	size  int
}

// WithGrant returns a context for a handshake. The socket is closed when the grant ends. For as long as
// it is open, size bytes are charged to the memory budget for the grant.
func WithGrant(ctx context.Context, grant Grant, size int) context.Context {
	return context.WithValue(ctx, grantKey{}, sizedGrant{grant, size})
}

// refreshPrefix starts a text message that carries a new token. The gateway consumes such a message
// even if authentication is disabled, so that a token never reaches a class.
const refreshPrefix = "holdfast.refresh."

// Close codes from the IANA registry.
const (
	closeUnauthorized = 3000
	closeForbidden    = 3003
)

const (
	// expiredWait is how long a socket with an expired token still forwards the messages that its
	// client sent before it saw the Close frame.
	expiredWait = 2 * time.Second
	// revokedWait is how long the connection of a revoked socket stays open for the Close frame.
	revokedWait = 500 * time.Millisecond
)

// CheckGrants closes the sockets whose grants have ended.
func (g *Gateway) CheckGrants() {
	for slot := range g.sockets.slots {
		for _, s := range g.sockets.slots[slot].list() {
			s.checkGrant()
		}
	}
}

func (s *socket) checkGrant() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkGrantLocked()
}

// checkGrantLocked closes the socket if its grant has ended. Otherwise it schedules the next check for
// the time of expiry.
func (s *socket) checkGrantLocked() {
	if s.done || s.grant == nil {
		return
	}
	if err := s.grant.Check(); err != nil {
		s.denyLocked(err)
		return
	}
	switch expires := s.grant.Expires(); {
	case expires.IsZero():
	case s.expiry == nil:
		s.expiry = time.AfterFunc(time.Until(expires), s.checkGrant)
	default:
		s.expiry.Reset(time.Until(expires))
	}
}

// refresh reports whether m carries a new token, and applies the token if so.
func (s *socket) refresh(m actor.Message) bool {
	token, ok := bytes.CutPrefix(m.Data, []byte(refreshPrefix))
	if !ok || m.Kind != actor.Text {
		return false
	}
	s.account.Add(-int64(len(m.Data)))
	if s.grant == nil || !s.isOpen() {
		return true
	}
	if err := s.grant.Refresh(s.gateway.ctx, string(token)); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.denyLocked(err)
		return true
	}
	s.checkGrant()
	return true
}

// denyLocked closes a connected socket whose grant has ended with err. If a new token can help, the
// session stays resumable and messages in transit are delivered. Otherwise nothing further passes in
// either direction. In both cases the client cannot prolong the connection.
func (s *socket) denyLocked(err error) {
	info := actor.CloseInfo{Code: closeUnauthorized, Reason: problem.Of(err).Code}
	if errors.Is(err, actor.ErrForbidden) {
		info.Code = closeForbidden
	}
	last := encodeClose(info.Code, info.Reason)
	if info.Code == closeForbidden || errors.Is(err, problem.ErrTokenRevoked) {
		s.out.abort(last)
		s.stopDrainingLocked()
		s.reportGapLocked()
		if s.closing == nil {
			s.closeLocked(&closeReason{info: info, forced: true}, last)
		}
		s.closer.closeWithin(revokedWait)
		return
	}
	if s.closing == nil {
		s.closeLocked(&closeReason{info: info, resumable: true, draining: true}, last)
	}
	if !s.closing.denied {
		s.closing.denied = true
		s.closer.closeWithin(expiredWait)
	}
}
