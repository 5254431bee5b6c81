package js

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// Close codes of RFC 6455.
const (
	closeLost     = 1006 // abnormal closure; never sent in a Close frame
	closeInternal = 1011
)

// stubSocket is the client end of a WebSocket to another object, and implements web.Socket. The
// object that opened it either accepts it or returns it in a response. The socket closes when that
// object's activation ends.
type stubSocket struct {
	owner    *object
	live     actor.ClientSocket
	protocol string
	state    int
	taken    bool // the socket has already been accepted or proxied
}

// listen calls receive for every message from the other object, and when the socket closes.
func (d *stubSocket) listen(receive func(context.Context, actor.Message, error)) error {
	if err := d.owner.requireTurn(); err != nil {
		return err
	}
	if d.taken {
		return errAlreadyAccepted()
	}
	d.taken = true
	return hostError(d.live.Listen(d.owner.vm.turn.ctx, receive))
}

// Accept implements web.Socket.
func (d *stubSocket) Accept(self engine.Value) error {
	if err := d.listen(d.dispatch); err != nil {
		return err
	}
	sockets := &d.owner.sockets
	if sockets.toObjects == nil {
		sockets.toObjects = make(map[*stubSocket]engine.Value)
	}
	sockets.toObjects[d] = self.Dup()
	return nil
}

// dispatch delivers a message or close event to the listeners of an accepted socket.
func (d *stubSocket) dispatch(ctx context.Context, message actor.Message, end error) {
	const event = "webSocketMessage"
	o := d.owner
	_ = o.failed(ctx, event, o.run(ctx, func() error { // o.failed logs the error, and there is no caller to return it to
		o.usage.reset(event)
		value := o.sockets.toObjects[d]
		code, reason, closed := actor.IsSocketClosed(end)
		if !closed {
			if err := o.vm.dispatchMessage(value, message); !errors.Is(err, web.ErrNoListener) { // a client may only send
				return err
			}
			return nil
		}
		d.state = stateClosed
		delete(o.sockets.toObjects, d)
		defer value.Free()
		return o.vm.web.DispatchClose(value, code, reason, code != closeLost)
	}))
	o.checkHung(ctx)
}

// upstreamSocket is the part of host.ClientSocket that a proxy sends to.
type upstreamSocket interface {
	Forward(ctx context.Context, m actor.Message) error
	Close(ctx context.Context, code int, reason string) error
}

// proxy accepts the client's WebSocket and connects it to upstream, whose events listen delivers.
// Messages and close events are relayed in both directions.
func (o *object) proxy(
	w http.ResponseWriter, r *http.Request, protocol string,
	upstream upstreamSocket, listen func(receive func(context.Context, actor.Message, error)) error,
) error {
	client := &socket{vm: o.vm, owner: o, upstream: upstream}
	err := listen(func(ctx context.Context, message actor.Message, end error) {
		// Errors are ignored here: they mean that one side has disconnected, so a close event
		// follows.
		switch code, reason, closed := actor.IsSocketClosed(end); {
		case client.live == nil:
		case closed:
			_ = forwardClose(ctx, client.live.Close, code, reason)
			delete(o.sockets.connected, client.live.ID())
		default:
			if errors.Is(client.live.Send(ctx, message), actor.ErrOverloaded) { // the message was dropped, so close both sockets
				const tryAgainLater = 1013
				_ = client.live.Close(ctx, tryAgainLater, "memory budget exceeded")
				_ = upstream.Close(ctx, tryAgainLater, "memory budget exceeded")
			}
		}
	})
	if err != nil {
		return err
	}
	if client.live, err = o.state.AcceptSocket(w, r, actor.SocketOptions{Protocol: protocol, NoHibernate: true}); err != nil {
		return errors.Join(err, unlessClosed(upstream.Close(r.Context(), closeInternal, "")))
	}
	o.sockets.add(client)
	return nil
}

// forwardClose closes a socket with another socket's code, or with 1011 if that code cannot be
// sent.
func forwardClose(ctx context.Context, closeWith func(context.Context, int, string) error, code int, reason string) error {
	if code == noStatus {
		code, reason = 0, ""
	}
	err := closeWith(ctx, code, reason)
	if errors.Is(err, actor.ErrCloseCode) {
		err = closeWith(ctx, closeInternal, "the other end was lost")
	}
	return unlessClosed(err)
}

// use flushes the turn's buffered messages and then calls f, which preserves the order of sends.
func (d *stubSocket) use(f func(ctx context.Context) error) error {
	o := d.owner
	if err := o.requireTurn(); err != nil {
		return err
	}
	if _, accepted := o.sockets.toObjects[d]; !accepted {
		return errNotAccepted()
	}
	if err := o.sends.flush(o); err != nil {
		return err
	}
	return hostError(unlessClosed(f(o.vm.turn.ctx)))
}

// Send implements web.Socket.
func (d *stubSocket) Send(text string, data []byte, binary bool) error {
	if d.state != stateOpen {
		return errSendAfterClose()
	}
	return d.use(func(ctx context.Context) error { return d.live.Send(ctx, messageOf(text, data, binary)) })
}

// Close implements web.Socket.
func (d *stubSocket) Close(code int, reason string) error {
	if d.state != stateOpen {
		return nil
	}
	err := d.use(func(ctx context.Context) error { return d.live.Close(ctx, code, reason) })
	if err == nil {
		d.state = stateClosing
	}
	return err
}

// Attach implements web.Socket.
func (*stubSocket) Attach(engine.Value) error {
	return engine.TypeError("A WebSocket to another object does not hibernate, and has no attachment.")
}

// Attachment implements web.Socket.
func (*stubSocket) Attachment() (engine.Value, error) { return engine.Null(), nil }

// ReadyState implements web.Socket.
func (d *stubSocket) ReadyState() int { return d.state }

// Protocol implements web.Socket.
func (d *stubSocket) Protocol() string { return d.protocol }
