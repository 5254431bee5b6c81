package node

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster"
)

func TestAdvertisedHost(t *testing.T) {
	tests := []struct {
		advertise, listening, want string
	}{
		{"node-1.example.com", "0.0.0.0", "node-1.example.com"},
		{"", "127.0.0.1", "127.0.0.1"},
		{"10.1.2.3", "127.0.0.1", "10.1.2.3"},
		{"", "2001:db8::1", "2001:db8::1"},
	}
	for _, test := range tests {
		if got, err := advertisedHost(test.advertise, &net.TCPAddr{IP: net.ParseIP(test.listening)}); err != nil || got != test.want {
			t.Errorf("advertisedHost(%q, %s) = %q, %v, want %q", test.advertise, test.listening, got, err, test.want)
		}
	}
	// A wildcard listener yields either a dialable IP or an error that names the setting.
	got, err := advertisedHost("", &net.TCPAddr{IP: net.IPv4zero})
	if err == nil && (net.ParseIP(got) == nil || net.ParseIP(got).IsUnspecified()) ||
		err != nil && !strings.Contains(err.Error(), "Cluster.AdvertiseHost") {
		t.Errorf("advertisedHost of all addresses = %q, %v", got, err)
	}
}

// downNodes lists the nodes that may still come back, because they may have classes that no running
// node has. A decommissioned node does not come back.
func TestDownNodes(t *testing.T) {
	got := downNodes([]cluster.NodeStatus{
		{Node: "a", Alive: true}, {Node: "b"}, {Node: "c", State: "gone"}, {Node: "d", State: "left"}, {Node: "e", State: "leaving"},
	})
	if want := []string{"b", "c", "e"}; !slices.Equal(got, want) {
		t.Errorf("downNodes = %q, want %q", got, want)
	}
}
