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

// Each shutdown phase has its own timeout. Slow requests do not shorten the socket phase, and the
// total stays within the documented sum.
func TestShutdownPhaseTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sockets = 3
		m := newMemNode(t)
		m.cfg.Classes = map[string]actor.Class{"Slow": {New: newSlowObject}}
		m.cfg.Limits.StopTimeout, m.cfg.Limits.CloseSpread = 20*time.Second, 30*time.Second
		m.start()
		client := newClient(t, m.dial())
		answered := make(chan error, 1)
		go func() {
			_, err := tryHTTP(context.WithoutCancel(t.Context()), client, http.MethodPost, m.object("Slow", "b"), "")
			answered <- err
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
		bound := 10*time.Second + m.cfg.Limits.StopTimeout + m.cfg.Limits.CloseSpread + 10*time.Second // the documented limit
		if took < m.cfg.Limits.StopTimeout+m.cfg.Limits.CloseSpread*2/3 || took > bound {
			t.Errorf("Close() took %v, want %v and the closes, and at most %v", took, m.cfg.Limits.StopTimeout, bound)
		}
		if err := <-answered; err == nil {
			t.Error("a call that was cut off was answered with 200")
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
