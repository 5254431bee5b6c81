package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd/internal/history"
)

// A node is repeatedly killed under load. No acknowledged write is lost and no counter value
// repeats.
func TestKill(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	h := &history.History{}
	for round := range *kills {
		p := startProcess(t, dir)
		verify(t, p, h, round)
		ctx, cancel := context.WithCancel(t.Context())
		l := startLoad(ctx, t, p.url, nil, h, fmt.Sprintf("r%d", round), rand.Int64N(400)+20)
		select {
		case <-l.reached:
		case <-l.gone:
		}
		p.kill(t)
		cancel()
		if err := l.wait(); err != nil {
			t.Fatalf("round %d: unexpected response %v\n%s", round, err, p.stderr)
		}
	}
	p := startProcess(t, dir)
	verify(t, p, h, *kills)
	if code := p.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code after SIGTERM = %d, want 0\n%s", code, p.stderr)
	}
	p = startProcess(t, dir)
	verify(t, p, h, *kills+1)
	p.stop(t, syscall.SIGTERM)
}

func verify(t *testing.T, p *nodeProcess, h *history.History, round int) {
	t.Helper()
	writes := h.Copy()
	if err := checkHistory(t.Context(), newClient(t, nil), p.url, writes); err != nil {
		t.Fatalf("after %d kills: %v\n%s", round, err, p.stderr)
	}
	t.Logf("after %d kills: verified %d writes on %d objects", round, len(writes), len(history.ByObject(writes)))
}
