package relay

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// openWait limits the wait for FrameOpen after the 101, which arrives on a different connection.
const openWait = 5 * time.Second

// pendingOpen is the state of a socket between its request and FrameOpen.
type opening struct {
	// Both belong to the latest attempt, and are guarded by stream.mu until the response arrives.
	by     way
	result chan error // buffered
}

// finish records the result. Only the first call has an effect.
func (o *opening) finish(err error) {
	select {
	case o.result <- err:
	default:
	}
}

// Prepare connects the socket's gateway to owner, before the WebSocket request is sent there. After
// an error the request certainly did not run.
func (rl *Relay) Prepare(ctx context.Context, object actor.ID, socket actor.SocketID, session bool, owner link.Owner) error {
	to, err := rl.wayTo(ctx, owner)
	if err != nil {
		return fmt.Errorf("%w: %w", actor.ErrNotOwner, err)
	}
	rl.rooms.with(wire.StreamID{Gateway: socket.Gateway(), Object: object}, rl.newRoom, func(r *room) {
		s := r.seats[socket]
		if s == nil {
			s = &seat{id: socket, opening: new(opening), session: session}
			r.seats[socket] = s
			if r.client.clients == nil {
				r.answerLocked(s)
			}
		}
		if s.opening != nil {
			s.opening.by, s.opening.result = to, make(chan error, 1) // any earlier attempt was rejected
		}
		if to.broken() {
			err = fmt.Errorf("%w: the socket link broke", actor.ErrNotOwner)
		}
	})
	return err
}

// Open runs a WebSocket request through dispatch, which must call Prepare before each attempt. It
// withholds the 101 until FrameOpen has arrived.
func (rl *Relay) Open(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID,
	dispatch func(w http.ResponseWriter) error,
) error {
	id := wire.StreamID{Gateway: socket.Gateway(), Object: target.ID}
	held := &heldSwitch{ResponseWriter: w}
	answered := false
	defer func() {
		if !answered { // dispatch panicked during an ordinary response
			rl.rooms.with(id, nil, func(r *room) { r.removeLocked(socket) })
		}
	}()
	err := dispatch(held)
	answered = true
	if err != nil && certainlyNotRun(err) || err == nil && !held.switched {
		rl.rooms.with(id, nil, func(r *room) { r.removeLocked(socket) })
		return err
	}
	if err == nil {
		err = rl.awaitOpen(r.Context(), id, socket)
	}
	if err != nil {
		// The object may have accepted the socket, or may still do so.
		rl.SocketLeft(target.ID, socket, lostClient("the handshake could not be completed"))
		return err
	}
	w.WriteHeader(http.StatusSwitchingProtocols)
	return nil
}

// awaitOpen waits until the gateway has received FrameOpen.
func (rl *Relay) awaitOpen(ctx context.Context, id wire.StreamID, socket actor.SocketID) error {
	var o *opening
	r := rl.rooms.with(id, nil, func(r *room) {
		if s := r.seats[socket]; s != nil {
			o = s.opening
		}
	})
	if r == nil {
		return nil
	}
	if o == nil { // already open or closed, but the frame may still be in delivery
		r.client.settle()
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

func certainlyNotRun(err error) bool {
	for _, refusal := range []error{
		actor.ErrRefused, actor.ErrNotOwner, actor.ErrOverloaded, actor.ErrStorageFull, actor.ErrClosing,
		actor.ErrUnknownClass, actor.ErrObjectsOnly,
	} {
		if errors.Is(err, refusal) && !errors.Is(err, actor.ErrOutcomeUnknown) {
			return true
		}
	}
	return false
}

// upgradeInterceptor withholds status 101.
type heldSwitch struct {
	http.ResponseWriter

	switched bool
}

// WriteHeader implements http.ResponseWriter.
func (h *heldSwitch) WriteHeader(status int) {
	if status == http.StatusSwitchingProtocols {
		h.switched = true
		return
	}
	h.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher.
func (h *heldSwitch) Flush() { _ = http.NewResponseController(h.ResponseWriter).Flush() }

// Unwrap lets http.ResponseController reach the connection.
func (h *heldSwitch) Unwrap() http.ResponseWriter { return h.ResponseWriter }
