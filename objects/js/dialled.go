package js

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Close codes of RFC 6455.
const (
	closeLost     = 1006 // there was no Close frame, and none may have this code
	closeInternal = 1011
)

// dialled is an object's end of a WebSocket that it has asked another object for. The object either accepts it, or passes it on
// in a response. It ends with the activation. It implements web.Socket.
type dialled struct {
	owner    *object
	live     *actor.ClientSocket
	protocol string
	state    int
	taken    bool // accepted or passed on
}

// take has hear get all that comes from the other object.
func (d *dialled) take(hear func(context.Context, actor.Message, error)) error {
	if err := d.owner.hasTurn(); err != nil {
		return err
	}
	if d.taken {
		return engine.TypeError("The WebSocket was accepted already.")
	}
	d.taken = true
	return hostError(d.live.Listen(d.owner.vm.turn.ctx, hear))
}

// Accept implements web.Socket.
func (d *dialled) Accept(self engine.Value) error {
	if err := d.take(d.dispatch); err != nil {
		return err
	}
	sockets := &d.owner.sockets
	if sockets.dialled == nil {
		sockets.dialled = make(map[*dialled]engine.Value)
	}
	sockets.dialled[d] = self.Dup()
	return nil
}

// dispatch has the listeners of an accepted socket get a message, or its end.
func (d *dialled) dispatch(ctx context.Context, message actor.Message, end error) {
	const event = "webSocketMessage"
	o := d.owner
	_ = o.failed(event, o.run(ctx, func() error { // it is reported, and the event has no caller
		o.account.open(event)
		value := o.sockets.dialled[d]
		code, reason, closed := actor.IsSocketClosed(end)
		if !closed {
			return o.vm.dispatchMessage(value, message)
		}
		d.state = stateClosed
		delete(o.sockets.dialled, d)
		defer value.Free()
		return o.vm.web.DispatchClose(value, code, reason, code != closeLost)
	}))
	o.doubtHung(ctx)
}

// passOn accepts the socket of the object's own client, and carries messages and the close between the two.
func (d *dialled) passOn(w http.ResponseWriter, r *http.Request, protocol string) error {
	client := &socket{vm: d.owner.vm, owner: d.owner, onward: d.live}
	err := d.take(func(ctx context.Context, message actor.Message, end error) {
		// These fail only if the client has left, which is an event of its own.
		switch code, reason, closed := actor.IsSocketClosed(end); {
		case client.live == nil:
		case closed:
			_ = closeAlike(ctx, client.live.Close, code, reason)
			delete(d.owner.sockets.connected, client.live.ID())
		default:
			_ = client.live.Send(ctx, message)
		}
	})
	if err != nil {
		return err
	}
	if client.live, err = d.owner.state.AcceptSocket(w, r, actor.SocketOptions{Protocol: protocol, Bound: true}); err != nil {
		return errors.Join(err, unlessClosed(d.live.Close(r.Context(), closeInternal, "")))
	}
	d.owner.sockets.keep(client)
	return nil
}

// closeAlike closes a socket in the way in which another one has ended, as far as a Close frame can say that.
func closeAlike(ctx context.Context, closeWith func(context.Context, int, string) error, code int, reason string) error {
	if code == noStatus {
		code, reason = 0, ""
	}
	err := closeWith(ctx, code, reason)
	if errors.Is(err, actor.ErrCloseCode) {
		err = closeWith(ctx, closeInternal, "the other end was lost")
	}
	return unlessClosed(err)
}

// use runs f, which sends something, behind what the turn has sent before.
func (d *dialled) use(f func(ctx context.Context) error) error {
	o := d.owner
	if err := o.hasTurn(); err != nil {
		return err
	}
	if _, accepted := o.sockets.dialled[d]; !accepted {
		return errNotAccepted()
	}
	if err := o.sending.flush(o); err != nil {
		return err
	}
	return hostError(unlessClosed(f(o.vm.turn.ctx)))
}

// Send implements web.Socket.
func (d *dialled) Send(text string, data []byte, binary bool) error {
	if d.state != stateOpen {
		return errSendAfterClose()
	}
	return d.use(func(ctx context.Context) error { return d.live.Send(ctx, messageOf(text, data, binary)) })
}

// Close implements web.Socket.
func (d *dialled) Close(code int, reason string) error {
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
func (*dialled) Attach(engine.Value) error {
	return engine.TypeError("A WebSocket to another object does not hibernate, and has no attachment.")
}

// Attachment implements web.Socket.
func (*dialled) Attachment() (engine.Value, error) { return engine.Null(), nil }

// ReadyState implements web.Socket.
func (d *dialled) ReadyState() int { return d.state }

// Protocol implements web.Socket.
func (d *dialled) Protocol() string { return d.protocol }
