package host

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// closeForbidden is the WebSocket close code that IANA has registered for "Forbidden".
const closeForbidden = 3003

// authorize calls the object's Authorize method. It returns nil, ErrForbidden, ErrEnded or a
// FaultError. The transaction keeps the method from having effects, which would precede the claim
// of an idempotency key or mark an unhandled message as applied.
func (act *activation) authorize(ctx context.Context, authorizer actor.Authorizer, access actor.Access) error {
	tx, err := act.state.Storage().Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	switch err := authorizer.Authorize(ctx, access); {
	case err == nil:
		return nil
	case errors.Is(err, actor.ErrForbidden):
		return actor.ErrForbidden
	case errors.Is(err, actor.ErrEnded):
		return actor.ErrEnded
	default:
		return act.fault("Authorize failed", err.Error(), "")
	}
}

// authorize reports whether the request may proceed. A denial reveals stored state, so it waits at
// the output gate.
func (w *responseWriter) authorize(r *http.Request) bool {
	act := w.act
	authorizer, ok := unwrapObject(act.object).(actor.Authorizer)
	if !ok {
		return true
	}
	access := actor.Access{Identity: w.ev.identity, Kind: actor.AccessRequest, Method: r.Method, Path: r.URL.Path, FromObject: w.ev.fromObject}
	if w.upgrade != (actor.SocketID{}) {
		access.Kind = actor.AccessSocket
	}
	denied := act.authorize(w.ctx, authorizer, access)
	if denied == nil {
		return true
	}
	act.mu.Lock()
	defer act.flushAndUnlock()
	if !act.lifecycle.ended() { // otherwise the request has already been failed
		act.emitLocked(gatedOutput{ev: w.ev, send: func(err error) {
			if err == nil {
				err = denied
			}
			w.pipe.Fail(err)
		}})
	}
	return false
}

// authorizeMessage reports whether a message from s may be handled. If not, it closes the socket.
func (s *Socket) authorizeMessage(ctx context.Context, object any) bool {
	authorizer, ok := object.(actor.Authorizer)
	if !ok {
		return true
	}
	act := s.act
	denied := act.authorize(ctx, authorizer, actor.Access{Identity: actor.IdentityOf(ctx), Kind: actor.AccessMessage})
	if denied == nil {
		return true
	}
	info := actor.CloseInfo{Code: closeForbidden, Reason: "forbidden"}
	if !errors.Is(denied, actor.ErrForbidden) {
		info = actor.CloseInfo{Code: closeInternal, Reason: "authorization failed"}
	}
	s.refuseMessage(eventOf(ctx), info)
	return false
}
