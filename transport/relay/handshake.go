package relay

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// openWait limits the wait for FrameOpen, which arrives separately from the owner's 101 response.
const openWait = 5 * time.Second

// pendingOpen is the state of a socket between its request and FrameOpen.
type pendingOpen struct {
	// These fields describe the latest attempt. Until its response, gatewayStream.mu guards them.
	route  ownerRoute
	result chan error // buffered
}

// finish records the result. Only the first call has an effect.
func (o *pendingOpen) finish(err error) {
	select {
	case o.result <- err:
	default:
	}
}

// Prepare connects the socket's gateway to owner. It must be called before the WebSocket request is
// sent to that owner. If Prepare fails, the request has not run and can be retried.
func (rl *Relay) Prepare(ctx context.Context, object actor.ID, socket actor.SocketID, session bool, owner link.ShardOwner) error {
	to, err := rl.routeTo(ctx, owner)
	if err != nil {
		return fmt.Errorf("%w: %w", actor.ErrNotOwner, err)
	}
	rl.streams.with(wire.StreamID{Gateway: socket.Gateway(), Object: object}, rl.newStream, func(st *gatewayStream) {
		s := st.sockets[socket]
		if s == nil {
			s = &socketState{id: socket, opening: new(pendingOpen), session: session}
			if session {
				s.slot = connlimit.RetainSocketSlot(ctx)
			}
			st.sockets[socket] = s
			if st.sink.clients == nil {
				st.chargeLocked(s)
			}
		}
		if s.opening != nil {
			s.opening.route, s.opening.result = to, make(chan error, 1) // any earlier attempt was rejected
		}
		if to.broken() {
			err = fmt.Errorf("%w: the socket link broke", actor.ErrNotOwner)
		}
	})
	return err
}

// Open runs a WebSocket request through dispatch, which must call Prepare before each attempt. It
// withholds the 101 until FrameOpen has arrived.
func (rl *Relay) Open(w http.ResponseWriter, st *http.Request, target record.Target, socket actor.SocketID,
	dispatch func(w http.ResponseWriter) error,
) error {
	id := wire.StreamID{Gateway: socket.Gateway(), Object: target.ID}
	held := &upgradeInterceptor{ResponseWriter: w}
	returned := false
	defer func() {
		if !returned { // dispatch panicked while writing a response other than 101
			rl.streams.with(id, nil, func(st *gatewayStream) { st.removeLocked(socket) })
		}
	}()
	err := dispatch(held)
	returned = true
	if err != nil && isRejection(err) || err == nil && !held.switched {
		rl.streams.with(id, nil, func(st *gatewayStream) { st.removeLocked(socket) })
		return err
	}
	if err == nil {
		err = rl.awaitOpen(st.Context(), id, socket)
	}
	if err != nil {
		// The object may have accepted the socket, or may still do so.
		rl.SocketDetached(target.ID, socket, abnormalClose("the handshake could not be completed"))
		return err
	}
	w.WriteHeader(http.StatusSwitchingProtocols)
	return nil
}

// awaitOpen waits until the gateway has received FrameOpen.
func (rl *Relay) awaitOpen(ctx context.Context, id wire.StreamID, socket actor.SocketID) error {
	var o *pendingOpen
	st := rl.streams.with(id, nil, func(st *gatewayStream) {
		if s := st.sockets[socket]; s != nil {
			o = s.opening
		}
	})
	if st == nil {
		return nil
	}
	if o == nil { // the socket is already open or closed, but the gateway may still be receiving that frame
		st.sink.wait()
		return nil
	}
	timer := time.NewTimer(openWait)
	defer timer.Stop()
	select {
	case err := <-o.result:
		if err != nil {
			return fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, err)
		}
		return nil
	case <-timer.C:
		return fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, problem.ErrNotOpened)
	case <-ctx.Done():
		return actor.ErrCallerLeft
	}
}

func isRejection(err error) bool {
	for _, rejection := range []error{
		actor.ErrRejected, actor.ErrNotOwner, actor.ErrOverloaded, actor.ErrStorageFull, actor.ErrClosing,
		actor.ErrUnknownClass, actor.ErrInternalOnly, actor.ErrForbidden,
	} {
		if errors.Is(err, rejection) && !errors.Is(err, actor.ErrOutcomeUnknown) {
			return true
		}
	}
	return false
}

// upgradeInterceptor records a 101 response instead of sending it to the client.
type upgradeInterceptor struct {
	http.ResponseWriter

	switched bool
}

// WriteHeader implements http.ResponseWriter.
func (h *upgradeInterceptor) WriteHeader(status int) {
	if status == http.StatusSwitchingProtocols {
		h.switched = true
		return
	}
	h.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher.
func (h *upgradeInterceptor) Flush() { _ = http.NewResponseController(h.ResponseWriter).Flush() }

// Unwrap lets http.ResponseController reach the connection.
func (h *upgradeInterceptor) Unwrap() http.ResponseWriter { return h.ResponseWriter }
