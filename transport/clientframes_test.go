package transport

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

const handshakeHead = "GET " + lobbyPath + " HTTP/1.1\r\nHost: n\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
	"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"

// A client may send frames before it has received the 101.
func TestPipelinedFrames(t *testing.T) {
	s := &fakeDispatcher{}
	x := newTestServer(t, s, loopback, ServerConfig{}, gateway.Config{}, MetricHooks{})
	const messages = 10 // exceeds the read buffer
	frames := repeat(string(maskedFrame(0x81, repeat("x", 100))), messages) + string(maskedFrame(0x88, "\x03\xe8"))
	_, br := x.raw(t, handshakeHead+frames)
	resp, err := http.ReadResponse(br, nil)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("response = %v, %v, want 101", resp, err)
	}
	resp.Body.Close()
	if e := s.end(t, 0); e.info.Code != 1000 || len(s.in) != messages {
		t.Errorf("close = %+v after %d messages, want 1000 after %d", e.info, len(s.in), messages)
	}
}

// For any input, the object receives only valid messages and exactly one close with a valid code.
func FuzzClientFrames(f *testing.F) {
	s := &fakeDispatcher{}
	x := newTestServer(f, s, memory, ServerConfig{}, gateway.Config{MessageBytes: 5000}, MetricHooks{})
	f.Add(maskedFrame(0x81, "text"))
	f.Add(append(maskedFrame(0x01, "in "), maskedFrame(0x80, "parts")...))
	f.Add(append(maskedFrame(0x89, "ping"), maskedFrame(0x88, "\x03")...))
	f.Add(maskedFrame(0x81, "\xff"))
	f.Add([]byte{0x82, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 2, 3, 4, 5})
	f.Add([]byte{0x82, 0xfe, 0x20, 0x00, 1, 2, 3, 4, 5})
	f.Fuzz(func(t *testing.T, data []byte) {
		s.note(func() { s.in, s.ends = nil, nil })
		conn, err := x.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		br := bufio.NewReader(conn)
		wrote := make(chan struct{})
		go func() {
			defer close(wrote)
			_, _ = io.WriteString(conn, handshakeHead) // the server may end the connection first
			_, _ = conn.Write(data)
		}()
		if _, err := http.ReadResponse(br, nil); err != nil {
			t.Fatalf("response to the handshake: %v", err)
		}
		go func() { _, _ = io.Copy(io.Discard, br) }()
		<-wrote
		conn.Close()
		e := s.end(t, 0)
		if code := e.info.Code; code != websocket.CloseAbnormalClosure && code != websocket.CloseNoStatusReceived &&
			len(websocket.FormatCloseMessage(code, "")) != 2 {
			t.Errorf("close = %+v", e.info)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, m := range s.in {
			if len(m.Data) > 5000 || m.Kind == actor.Text && !utf8.Valid(m.Data) {
				t.Errorf("message %v %q", m.Kind, m.Data)
			}
		}
	})
}
