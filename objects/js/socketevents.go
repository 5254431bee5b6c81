package js

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// socketOf returns the JavaScript side of a socket, recreating it after hibernation.
func (o *object) socketOf(ctx context.Context, live actor.Socket) (*socket, error) {
	if s := o.sockets.connected[live.ID()]; s != nil {
		return s, nil
	}
	attachment, err := live.Attachment(ctx)
	if err != nil {
		return nil, err
	}
	s := &socket{vm: o.vm, owner: o, hibernates: true, live: live, tags: live.Tags(), attachment: attachment}
	if s.value, err = o.vm.web.NewSocket(s); err != nil {
		return nil, err
	}
	o.sockets.add(s)
	return s, nil
}

// connect completes the upgrade for a response that carries a WebSocket.
func (o *object) connect(w http.ResponseWriter, r *http.Request, response *web.Response) error {
	return o.run(r.Context(), func() error {
		defer response.Socket.Free()
		behind, _ := o.vm.web.SocketOf(response.Socket)
		protocol := response.Header.Get(headerProtocol)
		delete(response.Header, headerResult) // another server may have set it
		var s *socket
		switch other := behind.(type) {
		case *stubSocket:
			maps.Copy(w.Header(), response.Header)
			upstream := other.live.(*host.ClientSocket) //nolint:errcheck,forcetypeassert // the only implementation
			return o.proxy(w, r, protocol, upstream, other.listen)
		case *unmanagedSocket:
			maps.Copy(w.Header(), response.Header)
			return o.proxy(w, r, protocol, unmanagedUpstream{other, o}, func(receive func(context.Context, actor.Message, error)) error {
				return other.listen(receive, func() {})
			})
		case *pairEnd:
			if other.used() {
				return engine.TypeError("Can't return WebSocket in a Response after calling accept().")
			}
			s = other.peer.server
		}
		switch {
		case s == nil || s.owner != o || s.live != nil:
			return errPeerNotAccepted()
		case s.dropped:
			return errDiscarded()
		}
		o.sockets.stopConnecting(s)
		maps.Copy(w.Header(), response.Header)
		options := actor.SocketOptions{Tags: s.tags, Protocol: protocol, NoHibernate: !s.hibernates}
		if s.hibernates {
			options.Attachment = s.attachment
		}
		var err error
		if s.live, err = o.state.AcceptSocket(w, r, options); err != nil {
			s.value.Free()
			return err
		}
		o.sockets.add(s)
		for _, out := range s.early {
			if err := s.output(r.Context(), out); err != nil {
				return err
			}
		}
		s.early = nil
		return s.startSubscriptions(r.Context())
	})
}

const (
	messageMethod = "webSocketMessage"
	closeMethod   = "webSocketClose"
	errorMethod   = "webSocketError" // a close event follows
)

// SocketMessage implements actor.SocketMessageHandler.
func (o *object) SocketMessage(ctx context.Context, live actor.Socket, message actor.Message) error {
	if upstream := o.sockets.upstream(live); upstream != nil {
		return unlessClosed(upstream.Forward(ctx, message))
	}
	return o.socketEvent(ctx, live, messageMethod, func() []engine.Value {
		if message.Kind == actor.Binary {
			return []engine.Value{o.vm.js.Bytes(message.Data)}
		}
		return []engine.Value{o.vm.js.String(string(message.Data))}
	}, func(value engine.Value) error {
		err := o.vm.dispatchMessage(value, message)
		if errors.Is(err, web.ErrNoListener) {
			return fmt.Errorf("%w: %w; only ctx.acceptWebSocket() delivers to %s", host.ErrNoMessageHandler, err, messageMethod)
		}
		return err
	})
}

func (v *vm) dispatchMessage(socket engine.Value, message actor.Message) error {
	if message.Kind == actor.Binary {
		return v.web.DispatchMessage(socket, "", message.Data, true)
	}
	return v.web.DispatchMessage(socket, string(message.Data), nil, false)
}

// SocketClose implements actor.SocketCloseHandler.
func (o *object) SocketClose(ctx context.Context, live actor.Socket, info actor.CloseInfo) error {
	if upstream := o.sockets.upstream(live); upstream != nil {
		delete(o.sockets.connected, live.ID())
		return forwardClose(ctx, upstream.Close, info.Code, info.Reason)
	}
	err := o.socketEvent(ctx, live, closeMethod, func() []engine.Value {
		return []engine.Value{engine.Number(float64(info.Code)), o.vm.js.String(info.Reason), engine.Bool(info.Clean)}
	}, func(value engine.Value) error {
		return o.vm.web.DispatchClose(value, info.Code, info.Reason, info.Clean)
	})
	if s := o.sockets.connected[live.ID()]; s != nil {
		s.closed, s.peerClosed = true, true
		delete(o.sockets.closing, s)
		delete(o.sockets.connected, live.ID())
		o.vm.deferCleanup(s.value.Free)
	}
	return err
}

// SocketDrop implements actor.SocketDropHandler.
func (o *object) SocketDrop(ctx context.Context, live actor.Socket) error {
	return o.deliverToMethod(ctx, live, "webSocketDrop", func() []engine.Value { return nil })
}

// SocketResume implements actor.SocketResumeHandler.
func (o *object) SocketResume(ctx context.Context, live actor.Socket) error {
	return o.deliverToMethod(ctx, live, "webSocketResume", func() []engine.Value { return nil })
}

// SocketError implements actor.SocketErrorHandler.
func (o *object) SocketError(ctx context.Context, live actor.Socket, cause error) error {
	if o.sockets.upstream(live) != nil {
		return nil // a close event follows, and SocketClose forwards it
	}
	return o.socketEvent(ctx, live, errorMethod, func() []engine.Value {
		return []engine.Value{o.vm.js.Error("Error", cause.Error())}
	}, func(value engine.Value) error { return o.vm.web.DispatchError(value, cause.Error()) })
}

// socketEvent delivers an event to JavaScript. Hibernatable sockets use the class's handler method,
// and other sockets use event listeners.
func (o *object) socketEvent(
	ctx context.Context, live actor.Socket, method string, args func() []engine.Value, dispatch func(socket engine.Value) error,
) error {
	if s := o.sockets.connected[live.ID()]; s != nil && !s.hibernates {
		return o.run(ctx, func() error {
			o.usage.reset(method)
			return dispatch(s.value)
		})
	}
	return o.deliverToMethod(ctx, live, method, args)
}

// deliverToMethod delivers an event of a hibernatable socket. Only such a socket can have a session.
func (o *object) deliverToMethod(ctx context.Context, live actor.Socket, method string, args func() []engine.Value) error {
	return o.deliver(ctx, method, func() ([]engine.Value, error) {
		s, err := o.socketOf(ctx, live)
		if err != nil {
			return nil, err
		}
		if method == closeMethod || method == errorMethod {
			s.peerClosed = true
			o.sockets.markClosing(s)
		}
		return append([]engine.Value{s.value.Dup()}, args()...), nil
	})
}
