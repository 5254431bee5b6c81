package group

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// Replayed configurations are ignored, and the callback fires when there are other voters.
func TestMembership(t *testing.T) {
	told := 0
	m := newMembership("me", func() { told++ })
	alone := raft.Configuration{Servers: []raft.Server{{ID: "me"}}}
	two := raft.Configuration{Servers: []raft.Server{{ID: "me"}, {ID: "other"}}}
	m.update(alone, 1)
	if !m.current().Alone || told != 0 {
		t.Errorf("alone = %v, told %d times, want alone", m.current().Alone, told)
	}
	m.update(two, 5)
	m.update(alone, 1)
	if now := m.current(); now.Alone || !now.Peers || now.Index != 5 || told != 1 {
		t.Errorf("now = %+v, told %d times, want the newer one, and once", now, told)
	}
}

// A failure releases the waiters, and marking a replica ready twice is harmless.
func TestHealth(t *testing.T) {
	h := newReplicaHealth()
	if h.failed() != nil {
		t.Errorf("a new replica has stopped by %v", h.failed())
	}
	broken := errors.New("broken")
	h.fail(broken)
	h.markReady()
	<-h.ready
	if !errors.Is(h.failed(), broken) {
		t.Errorf("failed = %v, want the cause", h.failed())
	}
}
