package gossip

import (
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

// Only the canonical form of a gossip name parses.
func FuzzGossipName(f *testing.F) {
	f.Add("node-1/12")
	f.Add("a/012")
	f.Add("a/b/1")
	f.Fuzz(func(t *testing.T, name string) {
		node, start, err := parseGossipName(name)
		if err != nil {
			return
		}
		if start == 0 || replica.ValidateName(string(node)) != nil || gossipName(node, start) != name {
			t.Fatalf("parseGossipName(%q) = %s, %d, whose name is %q", name, node, start, gossipName(node, start))
		}
	})
}
