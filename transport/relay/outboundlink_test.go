package relay

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

// A failed link is dropped, and no link is dialed after Close.
func TestLinkPool(t *testing.T) {
	rl := &Relay{tasks: newTaskGroup()}
	if err := rl.cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	dialled := 0
	rl.links = &linkPool{relay: rl, byNode: make(map[string]*outboundLink), dial: func(context.Context, string) (net.Conn, error) {
		dialled++
		return nil, net.ErrClosed
	}}
	for range 2 {
		if _, err := rl.links.connect(t.Context(), "b"); !errors.Is(err, net.ErrClosed) {
			t.Errorf("link to a node that cannot be reached = %v, want %v", err, net.ErrClosed)
		}
	}
	if dialled != 2 {
		t.Errorf("dialled %d times for 2 links, want 2", dialled)
	}
	rl.tasks.stop()
	rl.links.abort()
	rl.tasks.wait()
	if _, err := rl.links.connect(t.Context(), "b"); !errors.Is(err, problem.ErrClosed) || dialled != 2 {
		t.Errorf("link after the end = %v, want %v", err, problem.ErrClosed)
	}
}

func TestTaskGroup(t *testing.T) {
	tasks, ended := newTaskGroup(), false
	if !tasks.spawn(func() { <-tasks.ctx.Done(); ended = true }) {
		t.Fatal("spawn = false before stop")
	}
	tasks.stop()
	tasks.wait()
	if !ended || tasks.spawn(func() {}) || tasks.add() {
		t.Errorf("the task has ended: %t; want true, and that none begins after stop", ended)
	}
}
