package clustersim

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
)

// fullControlStore is a control group store whose disk can fill up.
type fullControlStore struct {
	*controlStore

	full *atomic.Bool
}

func (s fullControlStore) StoreLogs(logs []*raft.Log) error {
	if s.full.Load() {
		return syscall.ENOSPC
	}
	return s.controlStore.StoreLogs(logs)
}

// A node must be able to stop while a control proposal can neither commit nor fail. To reach that
// state, the test kills node c and makes node b acknowledge heartbeats without storing entries.
func TestNodeStopsWhileControlGroupCannotCommit(t *testing.T) {
	Bubble(t, func(t *testing.T) {
		var full atomic.Bool
		var c *Cluster
		c = New(t, 1, func(node string, config *holdfast.Config) {
			config.Classes = map[string]actor.Class{}
			config.Cluster.GracePeriod = time.Second
			if node == "b" {
				internalnode.ExtrasOf(&config.Internal).Control = fullControlStore{c.Node(node).control, &full}
			}
		})
		defer c.Close()
		if err := c.Form("a", "b", "c"); err != nil {
			t.Fatal(err)
		}
		full.Store(true)
		c.Node("c").Kill()
		time.Sleep(30 * time.Second)
		rescue := time.AfterFunc(time.Minute, func() { full.Store(false) })
		c.Node("a").Stop()
		if !rescue.Stop() {
			t.Error("the node did not stop until its follower had recovered")
		}
	})
}
