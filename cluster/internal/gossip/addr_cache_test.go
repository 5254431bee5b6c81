package gossip

import (
	"net"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
)

func TestAddrCache(t *testing.T) {
	dir, err := datadir.Open(vfs.NewMem(), "/data", "a", "")
	if err != nil {
		t.Fatal(err)
	}
	if got := LoadAddrs(dir); got != nil {
		t.Errorf("recall of nothing = %v", got)
	}
	want := []string{"10.0.0.1:7946", "[fd00::1]:7946"}
	if err := SaveAddrs(dir, want); err != nil {
		t.Fatal(err)
	}
	if got := LoadAddrs(dir); !slices.Equal(got, want) {
		t.Errorf("recall = %v, want %v", got, want)
	}
	for _, bad := range []string{
		``, `{}`, `{"version":2,"addresses":["10.0.0.1:1"]}`,
		`{"version":1,"addresses":["name:1"]}`, `{"version":1,"addresses":["10.0.0.1"]}`,
	} {
		if got := decodeAddrCache([]byte(bad)); got != nil {
			t.Errorf("decodeAddrCache(%q) = %v, want none", bad, got)
		}
	}
}

func FuzzDecodeAddrCache(f *testing.F) {
	f.Add([]byte(`{"version":1,"addresses":["10.0.0.1:7946"]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		addresses := decodeAddrCache(data)
		if len(addresses) > maxCachedAddrs {
			t.Errorf("decodeAddrCache(%q) gives %d addresses", data, len(addresses))
		}
		for _, address := range addresses {
			if _, _, err := net.SplitHostPort(address); err != nil {
				t.Errorf("decodeAddrCache(%q) gives %q: %v", data, address, err)
			}
		}
	})
}
