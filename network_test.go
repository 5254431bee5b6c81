package holdfast

import (
	"net"
	"strings"
	"testing"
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
	// On all addresses it is one that others can dial, or a mistake that says what to do.
	got, err := advertisedHost("", &net.TCPAddr{IP: net.IPv4zero})
	if err == nil && (net.ParseIP(got) == nil || net.ParseIP(got).IsUnspecified()) ||
		err != nil && !strings.Contains(err.Error(), "Cluster.AdvertiseHost") {
		t.Errorf("advertisedHost of all addresses = %q, %v", got, err)
	}
}

func TestHostNodeName(t *testing.T) {
	if name := hostNodeName(); name == "" || checkName(name) != nil {
		t.Errorf("hostNodeName() = %q, want a valid name", name)
	}
}
