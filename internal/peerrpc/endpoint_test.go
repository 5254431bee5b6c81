package peerrpc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Polls share a connection, and are repeated if the peer closes it. Other requests dial each time, and are
// never repeated.
func TestOnlyPollsShareAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const idle = time.Second
		var e *Endpoint
		var mu sync.Mutex // guards the following variables
		dials, drop := 0, false
		e = New(func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			e.Accept(far)
			mu.Lock()
			defer mu.Unlock()
			dials++
			return near, nil
		}, idle, slog.New(slog.DiscardHandler))
		e.Handle("POST /echo", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var text string
			if err := Decode(r.Body, &text); err != nil {
				t.Error(err)
			}
			if text == "slow" {
				time.Sleep(idle / 2)
			}
			mu.Lock()
			defer mu.Unlock()
			if drop {
				drop = false
				panic(http.ErrAbortHandler)
			}
			Respond(w, text)
		}))
		go e.Serve()
		defer e.Shutdown(t.Context())
		call := func(ctx context.Context, poll bool, text string) (reply string, err error) {
			err = e.Call(ctx, Request{Node: "b", Method: http.MethodPost, Path: "/echo", Body: text, Poll: poll}, &reply)
			return reply, err
		}
		ask := func(poll bool, text string, want int) {
			t.Helper()
			if reply, err := call(t.Context(), poll, text); err != nil || reply != text || dials != want {
				t.Fatalf("%s: response %q, %v after %d dials, want the question after %d", text, reply, err, dials, want)
			}
			synctest.Wait()
		}
		for range 100 {
			ask(true, "again and again", 1)
			time.Sleep(idle / 2)
		}
		drop = true
		ask(true, "after the peer has closed", 2)
		ask(false, "a call", 3)
		drop = true
		if _, err := call(t.Context(), false, "a lost call"); err == nil || dials != 4 {
			t.Fatalf("a lost call = %v after %d dials, want an error after 4", err, dials)
		}

		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := call(impatient, true, "slow"); err == nil {
			t.Fatal("a poll whose time is up has no error")
		}
		ask(true, "not the late response to another", 5)
		time.Sleep(2 * idle)
		ask(true, "after a pause", 6)

		err := e.Call(t.Context(), Request{Node: "b", Method: http.MethodGet, Path: "/unknown"}, nil)
		if status, ok := errors.AsType[*StatusError](err); !ok || status.Status != http.StatusNotFound {
			t.Errorf("a request for an unknown path = %v, want status 404", err)
		}
	})
}
