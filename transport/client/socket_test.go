package client

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// Package transport tests sockets against real gateways. These tests cover handshakes, resets and tokens.

// pipeWriter lets a handler hijack one end of a pipe.
type pipeWriter struct {
	*httptest.ResponseRecorder

	conn net.Conn
}

func (w pipeWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return w.conn, bufio.NewReadWriter(bufio.NewReader(w.conn), bufio.NewWriter(w.conn)), nil
}

// connectTo opens a socket whose nth connection is served by the nth handler.
func connectTo(t *testing.T, cfg Config, handlers ...http.HandlerFunc) *Socket {
	t.Helper()
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	cfg.Endpoints = []string{"http://node"}
	cfg.Transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		if len(handlers) == 0 {
			t.Error("the socket made one connection too many")
			return nil, errors.New("no handler")
		}
		handler := handlers[0]
		handlers = handlers[1:]
		near, far := net.Pipe()
		serving.Go(func() {
			defer far.Close()
			if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				w := pipeWriter{httptest.NewRecorder(), far}
				if handler(w, r); w.Code != http.StatusOK {
					w.Result().Write(far)
				}
			}
		})
		return near, nil
	}}
	s := newTestClient(t, cfg).Object("Room", "r").Connect(SocketOptions{Heartbeat: time.Hour})
	t.Cleanup(func() { s.Close(t.Context()) })
	return s
}

func refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(headerProblem, code)
		w.WriteHeader(status)
	}
}

// accept greets the client, calls serve, and closes with 3000 and the reason that serve returns.
func accept(serve func(ws *websocket.Conn, r *http.Request) (reason string)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if ws, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			ws.WriteMessage(websocket.TextMessage, []byte(`H0 {"session":"s","windowMessages":1,"windowBytes":1}`))
			ws.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(closeUnauthorized, serve(ws, r)))
		}
	}
}

func TestSocketStopsAtPermanentRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := connectTo(t, Config{}, refuse(503, "not_owner"), refuse(429, "rate_limited"), refuse(502, ""), refuse(404, "unknown_class"))
		_, err := s.Receive(t.Context())
		if closed, ok := errors.AsType[*CloseError](err); !ok || closed.Status != 404 || s.Status().State != Closed {
			t.Errorf("Receive = %v in state %s, want a refusal with status 404", err, s.Status().State)
		}
	})
}

func TestSocketReportsTextOfRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := connectTo(t, Config{}, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "the room is full", http.StatusConflict) })
		_, err := s.Receive(t.Context())
		if closed, ok := errors.AsType[*CloseError](err); !ok || closed.Reason != "the room is full" {
			t.Errorf("Receive = %v, want the object's text", err)
		}
	})
}

// A source of tokens may return a new invalid one every time.
func TestSocketStopsAtTheSecondInvalidToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		token := func(context.Context) (string, error) { return rand.Text(), nil }
		s := connectTo(t, Config{Token: token}, refuse(401, "token_invalid"), refuse(401, "token_invalid"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := s.Receive(ctx)
		if closed, ok := errors.AsType[*CloseError](err); !ok || closed.Problem != "token_invalid" {
			t.Errorf("Receive = %v, want a refusal with token_invalid", err)
		}
	})
}

func TestSocketCloseAbandonsAHandshakeThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := connectTo(t, Config{}, func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
		synctest.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		began := time.Now()
		if err := s.Close(ctx); err != nil || time.Since(began) != closeWait {
			t.Errorf("Close = %v after %v, want nil after %v", err, time.Since(began), closeWait)
		}
	})
}

// A program that has not read a reset learns of the discarded messages when it flushes or closes.
func TestSocketReportsUnreadResets(t *testing.T) {
	// session greets the client with a new session, and ends the connection at the first message.
	session := func(id string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if ws, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
				ws.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `H0 {"session":%q,"windowMessages":1,"windowBytes":1}`, id))
				ws.ReadMessage()
			}
		}
	}
	receive := func(s *Socket, ctx context.Context) error {
		_, err := s.Receive(ctx)
		return err
	}
	for name, tt := range map[string]struct {
		first func(*Socket, context.Context) error
		want  []int // unconfirmed messages in the errors of first and of a later Close
	}{
		"Flush":   {(*Socket).Flush, []int{2, 0}},
		"Close":   {(*Socket).Close, []int{2, 0}},
		"Receive": {receive, []int{1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := connectTo(t, Config{}, session("a"), session("b"), session("c"))
				for range 2 {
					if err := s.Send(t.Context(), actor.Message{Kind: actor.Text, Data: []byte("m")}); err != nil {
						t.Fatal(err)
					}
					time.Sleep(5 * time.Second)
				}
				for i, err := range []error{tt.first(s, t.Context()), s.Close(t.Context())} {
					reset, ok := errors.AsType[*ResetError](err)
					if ok && len(reset.Unconfirmed) != tt.want[i] || !ok && (err != nil || tt.want[i] > 0) {
						t.Errorf("call %d = %v, want %d unconfirmed messages", i+1, err, tt.want[i])
					}
				}
			})
		})
	}
}

// The socket replaces its token before it expires, and before every reconnect.
func TestSocketTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issued := make(chan string, 10)
		token := func(context.Context) (string, error) {
			claims := fmt.Appendf(nil, `{"exp":%d}`, time.Now().Unix()+100)
			text := fmt.Sprint("h.", base64.RawURLEncoding.EncodeToString(claims), ".", time.Now().UnixNano())
			issued <- text
			return text, nil
		}
		expect := func(got, prefix string) {
			if want := prefix + <-issued; got != want {
				t.Errorf("the server got %q, want %q", got, want)
			}
		}
		began := time.Now()
		s := connectTo(t, Config{Token: token}, accept(func(ws *websocket.Conn, r *http.Request) string {
			expect(r.Header.Get("Authorization"), "Bearer ")
			_, refresh, _ := ws.ReadMessage()
			if expect(string(refresh), "holdfast.refresh."); time.Since(began) != 80*time.Second {
				t.Errorf("the token was replaced after %v, want 80 s", time.Since(began))
			}
			return "token_expired"
		}), accept(func(_ *websocket.Conn, r *http.Request) string {
			expect(r.Header.Get("Authorization"), "Bearer ")
			return "token_revoked"
		}))
		_, err := s.Receive(t.Context())
		if closed, ok := errors.AsType[*CloseError](err); !ok || closed.Reason != "token_revoked" {
			t.Errorf("Receive = %v, want a close for token_revoked", err)
		}
	})
}
