package main

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// newSlowObject returns an object whose handler yields for a minute.
func newSlowObject(_ context.Context, state actor.State) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if websocket.IsWebSocketUpgrade(r) {
			if _, err := state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
			return
		}
		err := state.Outside(r.Context(), func(context.Context) error {
			time.Sleep(time.Minute)
			return nil
		})
		if err == nil {
			err = actor.Put(r.Context(), state.Storage(), "done", true)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}), nil
}

// A graceful shutdown finishes running requests, rejects new ones, fails readiness, and closes
// sockets with code 1012.
func TestGracefulStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemNode(t)
		m.cfg.Classes = map[string]actor.Class{"Slow": {New: newSlowObject}}
		m.start()
		client := newClient(t, m.dial())
		dialer := websocket.Dialer{NetDialContext: m.dial()}
		socket, _, err := dialer.DialContext(t.Context(), "ws://node:80/objects/Slow/a", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		closed := make(chan error, 1)
		go func() {
			_, _, err := socket.ReadMessage() // responds to pings, too
			closed <- err
		}()

		responded := make(chan error, 1)
		go func() {
			_, err := tryHTTP(context.WithoutCancel(t.Context()), client, http.MethodPost, m.object("Slow", "b"), "")
			responded <- err
		}()
		synctest.Wait()
		started := time.Now()
		stopped := make(chan struct{})
		go func() {
			m.stop()
			close(stopped)
		}()
		synctest.Wait()

		if _, err := tryHTTP(t.Context(), client, http.MethodGet, "http://node:81/readyz", ""); err == nil {
			t.Error("a stopping node reports ready")
		}
		if _, err := tryHTTP(t.Context(), client, http.MethodGet, "http://node:81/livez", ""); err != nil {
			t.Errorf("a node that stops is not live: %v", err)
		}
		if _, err := tryHTTP(t.Context(), client, http.MethodPost, m.object("Slow", "c"), ""); err == nil {
			t.Error("a node that stops took a new call")
		}
		if err := <-responded; err != nil {
			t.Errorf("call that was running: %v, want it to end", err)
		}
		if took := time.Since(started); took < 59*time.Second {
			t.Errorf("the call ended %v after the stop began, want the rest of its minute", took)
		}
		if err := <-closed; !websocket.IsCloseError(err, websocket.CloseServiceRestart) {
			t.Errorf("socket ended with %v, want close code %d", err, websocket.CloseServiceRestart)
		}
		<-stopped
		client.CloseIdleConnections()
	})
}

// Shutdown aborts running requests when its context ends.
func TestShutdownDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemNode(t)
		m.cfg.Classes = map[string]actor.Class{"Slow": {New: newSlowObject}}
		m.start()
		client := newClient(t, m.dial())
		responded := make(chan error, 1)
		go func() {
			_, err := tryHTTP(context.WithoutCancel(t.Context()), client, http.MethodPost, m.object("Slow", "b"), "")
			responded <- err
		}()
		synctest.Wait()
		node := m.node
		m.node = nil
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		started := time.Now()
		if err := node.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Close() = %v, want %v: a call was cut off", err, context.DeadlineExceeded)
		}
		if took := time.Since(started); took > 20*time.Second {
			t.Errorf("Close() took %v, want about the 10 s that it was given", took)
		}
		if err := <-responded; err == nil {
			t.Error("a call that was cut off got status 200")
		}
		client.CloseIdleConnections()
		time.Sleep(time.Minute) // let the aborted handler return
	})
}

// Each shutdown phase has its own timeout, so slow requests do not reduce the time for closing
// sockets. The whole shutdown stays within the documented limit.
func TestShutdownPhaseTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sockets = 3
		m := newMemNode(t)
		m.cfg.Classes = map[string]actor.Class{"Slow": {New: newSlowObject}}
		m.cfg.Limits.StopTimeout, m.cfg.Limits.CloseSpread = 20*time.Second, 30*time.Second
		m.start()
		client := newClient(t, m.dial())
		responded := make(chan error, 1)
		go func() {
			_, err := tryHTTP(context.WithoutCancel(t.Context()), client, http.MethodPost, m.object("Slow", "b"), "")
			responded <- err
		}()
		dialer := websocket.Dialer{NetDialContext: m.dial()}
		var began time.Time
		closed := make(chan time.Duration, sockets)
		for range sockets {
			socket, _, err := dialer.DialContext(t.Context(), "ws://node:80/objects/Slow/a", nil)
			if err != nil {
				t.Fatal(err)
			}
			defer socket.Close()
			socket.SetCloseHandler(func(code int, _ string) error { // never replies
				closed <- time.Since(began)
				return nil
			})
			go func() { _, _, _ = socket.ReadMessage() }()
		}
		synctest.Wait()

		began = time.Now()
		node := m.node
		m.node = nil
		if err := node.Shutdown(t.Context()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Close() = %v, want %v: a call was cut off", err, context.DeadlineExceeded)
		}
		took := time.Since(began)
		limit := 10*time.Second + m.cfg.Limits.StopTimeout + m.cfg.Limits.CloseSpread + 10*time.Second // the documented limit
		if took < m.cfg.Limits.StopTimeout+m.cfg.Limits.CloseSpread*2/3 || took > limit {
			t.Errorf("Close() took %v, want %v and the closes, and at most %v", took, m.cfg.Limits.StopTimeout, limit)
		}
		if err := <-responded; err == nil {
			t.Error("a call that was cut off got status 200")
		}
		for i := range sockets {
			want := m.cfg.Limits.StopTimeout + m.cfg.Limits.CloseSpread*time.Duration(i)/sockets
			if at := <-closed; at < want || at > want+2*time.Second {
				t.Errorf("close %d came %v after the stop began, want %v", i, at, want)
			}
		}
		client.CloseIdleConnections()
		time.Sleep(time.Minute) // let the aborted handler return
	})
}
