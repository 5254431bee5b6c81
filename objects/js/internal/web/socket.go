package web

import (
	"errors"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Operations of a socket handle; keep in sync with prelude/socket.js.
const (
	socketState = iota
	socketAccept
	socketSend
	socketClose
	socketAttach
	socketAttachment
	socketProtocol
)

func (a *API) socketPair(engine.Value, []engine.Value) (engine.Value, error) {
	client, server, err := a.host.SocketPair()
	if err != nil {
		return engine.Undefined(), err
	}
	return a.vm.Array(a.socketHandle(client), a.socketHandle(server)), nil
}

func (a *API) socketHandle(s Socket) engine.Value {
	return a.vm.Handle(s, func(this engine.Value, args []engine.Value) (engine.Value, error) {
		switch arg(args, 0).Int() {
		case socketState:
			return engine.Number(float64(s.ReadyState())), nil
		case socketAccept:
			return engine.Undefined(), s.Accept(this)
		case socketSend:
			if data, ok := arg(args, 1).Data(); ok {
				return engine.Undefined(), s.Send("", data, true)
			}
			return engine.Undefined(), s.Send(arg(args, 1).Text(), nil, false)
		case socketClose:
			return engine.Undefined(), s.Close(int(arg(args, 1).Int()), arg(args, 2).Text())
		case socketAttach:
			return engine.Undefined(), s.Attach(arg(args, 1))
		case socketAttachment:
			return s.Attachment()
		case socketProtocol:
			return a.vm.String(s.Protocol()), nil
		}
		return engine.Undefined(), nil
	})
}

// NewSocket returns a new WebSocket object for s. Scripts compare sockets by identity, so the
// caller should reuse the value.
func (a *API) NewSocket(s Socket) (engine.Value, error) {
	return a.call("newSocket", a.socketHandle(s))
}

// SocketOf returns the Socket behind v, or false if v is not a WebSocket object.
func (a *API) SocketOf(v engine.Value) (Socket, bool) {
	handle, err := a.call("linkOf", v.Dup())
	defer handle.Free()
	if err != nil || handle.IsUndefined() {
		return nil, false
	}
	socket, ok := handle.HandleData().(Socket)
	return socket, ok
}

// ErrNoListener is returned by DispatchMessage for a socket that has never had a listener for messages.
var ErrNoListener = errors.New("the WebSocket has no listener for messages")

// DispatchMessage fires a message event with text, or with data if binary is true. Listeners run in
// this turn, and their exceptions are logged.
func (a *API) DispatchMessage(socket engine.Value, text string, data []byte, binary bool) error {
	message := a.vm.String(text)
	if binary {
		message = a.vm.Bytes(data)
	}
	return a.dispatch(socket, "message", message)
}

// DispatchClose fires a close event.
func (a *API) DispatchClose(socket engine.Value, code int, reason string, wasClean bool) error {
	return a.dispatch(socket, "close", engine.Number(float64(code)), a.vm.String(reason), engine.Bool(wasClean))
}

// DispatchError fires an error event.
func (a *API) DispatchError(socket engine.Value, message string) error {
	return a.dispatch(socket, "error", a.vm.String(message))
}

func (a *API) dispatch(socket engine.Value, kind string, values ...engine.Value) error {
	result, err := a.call("dispatchSocket", append([]engine.Value{socket.Dup(), a.vm.String(kind)}, values...)...)
	defer result.Free()
	if err == nil && result.Truthy() {
		return ErrNoListener
	}
	return err
}
