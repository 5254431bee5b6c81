package suite

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// maxUnread is the number of messages buffered per socket. Test cases read their sockets one at a
// time. Without a buffer, the server would treat the other sockets as slow consumers.
const maxUnread = 4096

type socket struct {
	t        *testing.T
	conn     *websocket.Conn
	messages chan string   // closed when the connection ends
	end      chan struct{} // closed to stop the reader
	once     sync.Once
	wg       sync.WaitGroup
}

// upgrade opens a WebSocket. If the server rejects the handshake, s is nil.
func (o *objectClient) upgrade() (s *socket, status int, body string) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	dialer := websocket.Dialer{NetDialContext: o.target.Dial}
	conn, resp, err := dialer.DialContext(ctx, "ws"+strings.TrimPrefix(o.target.URL(), "http")+o.path+"/", nil)
	if err != nil && (resp == nil || resp.StatusCode == http.StatusSwitchingProtocols) {
		o.t.Fatalf("open a socket: %v", err)
	}
	defer resp.Body.Close()
	if err != nil {
		data, err := io.ReadAll(resp.Body)
		if err != nil {
			o.t.Fatalf("read the handshake response: %v", err)
		}
		return nil, resp.StatusCode, string(data)
	}
	s = &socket{t: o.t, conn: conn, messages: make(chan string, maxUnread), end: make(chan struct{})}
	s.wg.Go(s.read)
	o.t.Cleanup(s.drop)
	return s, resp.StatusCode, ""
}

func (o *objectClient) dial() *socket {
	o.t.Helper()
	s, status, body := o.upgrade()
	if s == nil {
		o.t.Fatalf("open a socket = %d %s, want 101", status, abbreviate(body))
	}
	return s
}

// read buffers incoming messages. Reading also makes the connection respond to pings.
func (s *socket) read() {
	defer close(s.messages)
	for {
		kind, data, err := s.conn.ReadMessage()
		if err != nil {
			return
		}
		message := string(data)
		if kind != websocket.TextMessage {
			message = "not a text message: " + message
		}
		select {
		case s.messages <- message:
		case <-s.end:
			return
		}
	}
}

// drop ends the connection without a Close frame.
func (s *socket) drop() {
	s.once.Do(func() {
		close(s.end)
		_ = s.conn.Close() // it may be closed already
	})
	s.wg.Wait()
}

func (s *socket) close() {
	s.t.Helper()
	message := websocket.FormatCloseMessage(websocket.CloseNormalClosure, "bye")
	if err := s.conn.WriteControl(websocket.CloseMessage, message, time.Now().Add(stepTimeout)); err != nil {
		s.t.Fatalf("close a socket: %v", err)
	}
	for range s.messages { // wait for the server's Close frame
	}
	s.drop()
}

func (s *socket) send(message string) {
	s.t.Helper()
	s.sendKind(websocket.TextMessage, message)
}

func (s *socket) sendKind(kind int, message string) {
	s.t.Helper()
	if err := s.conn.WriteMessage(kind, []byte(message)); err != nil {
		s.t.Fatalf("send %s: %v", abbreviate(message), err)
	}
}

func (s *socket) next() string {
	s.t.Helper()
	late := time.NewTimer(stepTimeout)
	defer late.Stop()
	select {
	case message, ok := <-s.messages:
		if !ok {
			s.t.Fatal("the socket was closed, want a message")
		}
		return message
	case <-late.C:
		s.t.Fatal("timed out waiting for a message")
	}
	return ""
}

// expect checks that the next message matches pattern.
func (s *socket) expect(pattern string) []string {
	s.t.Helper()
	return match(s.t, "message", s.next(), pattern)
}

// expectIdle checks that no message is pending. Messages are ordered, so the reply to a ping must
// come next.
func (s *socket) expectIdle() {
	s.t.Helper()
	s.send(`{"type":"ping"}`)
	s.expect(`{"type":"pong"$any}`)
}

// rejects checks that each message gets an error reply and nothing else.
func (s *socket) rejects(text string, messages ...string) {
	s.t.Helper()
	for _, message := range messages {
		s.send(message)
		if got, want := s.next(), `{"type":"error","message":"`+text+`"}`; got != want {
			s.t.Fatalf("reply to %s\n got %s\nwant %s", abbreviate(message), abbreviate(got), want)
		}
	}
	s.expectIdle()
}

// ignores checks that the messages get no reply.
func (s *socket) ignores(messages ...string) {
	s.t.Helper()
	for _, message := range messages {
		s.send(message)
	}
	s.expectIdle()
}

func notJSON() []string {
	return []string{"", "hello", "{", `{"type":"ping"}x`, "null"}
}

// rejectsMalformed checks that malformed messages are rejected and unknown types are ignored.
func (s *socket) rejectsMalformed() {
	s.t.Helper()
	s.rejects("Invalid message format", notJSON()...)
	s.sendKind(websocket.BinaryMessage, `{"type":"ping"}`)
	s.expect(`{"type":"error","message":"Invalid message format"}`)
	s.ignores(`{}`, `{"type":"unknown"}`, `{"type":1}`, `{"type":null}`, `5`, `"ping"`, `[]`, `{"Type":"ping"}`)
}
