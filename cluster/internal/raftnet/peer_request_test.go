package raftnet

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

// Calls to Poll share a connection and redial if the peer has closed it. Each call to Request dials
// a new connection.
func TestPollsShareAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Node: "b", Directory: replica.DirectoryID{1}, Timeout: time.Second, Log: slog.New(slog.DiscardHandler)}
		cfg.Handler = func(_ context.Context, request []byte) ([]byte, error) {
			if string(request) == "slow" {
				time.Sleep(idleTimeout / 2)
			}
			return request, nil
		}
		b := New(cfg)
		defer b.Close()
		var accepted []net.Conn
		cfg.Node, cfg.Dial = "a", func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			accepted = append(accepted, far)
			b.Serve(far)
			return near, nil
		}
		a := New(cfg)
		defer a.Close()
		ask := func(by func(context.Context, string, []byte) ([]byte, error), request string, dials int) {
			t.Helper()
			if reply, err := by(t.Context(), "b", []byte(request)); err != nil || string(reply) != request || len(accepted) != dials {
				t.Fatalf("%s: response %q, %v after %d dials, want the question after %d", request, reply, err, len(accepted), dials)
			}
		}
		for range 100 {
			ask(a.Poll, "again and again", 1)
			time.Sleep(idleTimeout / 2)
		}
		accepted[0].Close()
		ask(a.Poll, "after the peer has closed", 2)
		ask(a.Request, "a call", 3)

		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := a.Poll(impatient, "b", []byte("slow")); err == nil {
			t.Fatal("a poll whose time is up has no error")
		}
		ask(a.Poll, "not the late response to another", 4)
		time.Sleep(2 * idleTimeout)
		ask(a.Poll, "after a pause", 5)
	})
}
