package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// testSocket records the calls to it.
type testSocket struct {
	name     string
	calls    []string
	attached engine.Value
}

func (s *testSocket) note(format string, args ...any) error {
	s.calls = append(s.calls, fmt.Sprintf(format, args...))
	return nil
}

func (s *testSocket) Accept(engine.Value) error { return s.note("accept") }

func (s *testSocket) Send(text string, data []byte, binary bool) error {
	return s.note("send %q %x %v", text, data, binary)
}

func (s *testSocket) Close(code int, reason string) error { return s.note("close %d %q", code, reason) }
func (s *testSocket) ReadyState() int                     { return 1 }
func (s *testSocket) Protocol() string                    { return "chat" }

func (s *testSocket) Attach(v engine.Value) error {
	copied, err := v.Clone()
	if err == nil {
		s.attached = copied
	}
	return err
}
func (s *testSocket) Attachment() (engine.Value, error) { return s.attached.Dup(), nil }

func TestSockets(t *testing.T) {
	w := newTestHost(t)
	client, server := &testSocket{name: "client"}, &testSocket{name: "server"}
	w.sockets = [2]Socket{client, server}
	w.want(`
		globalThis.pair = new WebSocketPair(); return Object.values(pair).length ⇒ 2
		globalThis.response = new Response(null, { status: 101, webSocket: pair[0] }); return response.status ⇒ 101
		new Response(null, { status: 200, webSocket: pair[0] }) ⇒ RangeError: Responses with a WebSocket must have status code 101.
		response.clone() ⇒ TypeError: Cannot clone a response to a WebSocket handshake.
		[pair[1].readyState, WebSocket.OPEN, WebSocket.READY_STATE_OPEN, pair[1].CLOSED, pair[1].protocol] ⇒ [ 1, 1, 1, 3, 'chat' ]
		pair[1].accept(); pair[1].send('hi'); pair[1].send(new Uint8Array([1, 2])); pair[1].close(1000, 'bye'); return 'ok' ⇒ ok
		pair[1].close(1005) ⇒ InvalidAccessError: Invalid WebSocket close code: 1005.
		pair[1].close(1000, 'x'.repeat(124)) ⇒ SyntaxError: WebSocket close reason must not be longer than 123 bytes when UTF-8 encoded.
		pair[1].close(undefined, 'x') ⇒ TypeError: If you specify a WebSocket close reason, you must also specify a code.
		pair[1].serializeAttachment({ a: 1 }); return pair[1].deserializeAttachment() ⇒ { a: 1 }
	`)
	if got, want := strings.Join(server.calls, ", "), `accept, send "hi"  false, send "" 0102 true, close 1000 "bye"`; got != want {
		t.Errorf("server socket calls = %s, want %s", got, want)
	}
	value, err := w.vm.Eval("response", "response")
	if err != nil {
		t.Fatal(err)
	}
	response, err := w.api.ReadResponse(value)
	if err != nil {
		t.Fatal(err)
	}
	if socket, ok := w.api.SocketOf(response.Socket); !ok || socket != Socket(client) {
		t.Errorf("SocketOf(response.Socket) = %v, want the client socket", socket)
	}
	if _, ok := w.api.SocketOf(value); ok {
		t.Error("SocketOf accepted a Response")
	}
}

func TestSocketEvents(t *testing.T) {
	w := newTestHost(t)
	ws, err := w.api.NewSocket(&testSocket{})
	if err != nil {
		t.Fatal(err)
	}
	global := w.vm.Global()
	global.Set("ws", ws.Dup())
	global.Free()
	if _, err := w.run(`
		globalThis.events = [];
		ws.addEventListener('message', (e) => { throw new Error('harmless'); });
		ws.onmessage = (e) => events.push(e.data instanceof Blob ? e.data.size : e.data);
		ws.onclose = (e) => events.push(e.code, e.reason, e.wasClean);
		ws.onerror = (e) => events.push(e.message);`); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		w.api.DispatchMessage(ws, "text", nil, false), w.api.DispatchMessage(ws, "", []byte{1, 2}, true), w.api.DispatchError(ws, "lost"),
		w.api.DispatchClose(ws, 1006, "gone", false),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	w.want(`events ⇒ [ 'text', 2, 'lost', 1006, 'gone', false ]`)
	if len(w.logged) != 2 || !strings.Contains(w.logged[0], "harmless") {
		t.Errorf("log = %q, want the listener's exception twice", w.logged)
	}
}
