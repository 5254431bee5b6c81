package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
)

// A node with a duplicate name fails to start or, with WaitForName, waits until the name is free.
func TestDuplicateNodeName(t *testing.T) {
	dir, err := datadir.Open(vfs.NewMem(), testDir, "n1", "")
	if err != nil {
		t.Fatal(err)
	}
	taken := true
	f := &bootstrapper{
		dir: dir, network: &Network{Join: []string{"n2"}}, promises: &promiseStore{dir: dir}, members: func() []gossip.Member { return nil },
		nameConflict: func() (gossip.Member, bool) { return gossip.Member{Node: "n1", PeerAddr: "10.0.0.1:7000"}, taken },
		ping:         func(context.Context, gossip.Member) bool { return true },
	}
	if _, _, err := f.attempt(t.Context()); !errors.Is(err, ErrNameTaken) {
		t.Errorf("a node with a taken name: %v, want ErrNameTaken", err)
	}
	f.network.WaitForName = true
	if _, waitingFor, err := f.attempt(t.Context()); err != nil || !strings.Contains(waitingFor, "10.0.0.1:7000") {
		t.Errorf("with WaitForName: %v, waiting for %q, want the other node's address", err, waitingFor)
	}
	taken = false
	if _, waitingFor, err := f.attempt(t.Context()); err != nil || waitingFor != "a node that belongs to a cluster" {
		t.Errorf("with a free name: %v, waiting for %q, want it to look for a cluster", err, waitingFor)
	}
}
