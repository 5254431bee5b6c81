package deployments

import (
	"net/netip"
	"testing"

	"github.com/holdfast-dev/holdfast"
)

func TestOwnAddresses(t *testing.T) {
	own := ownAddresses(&holdfast.Config{AdminAddr: ":8081"}, []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")})
	for address, want := range map[string]bool{"127.0.0.9:8081": true, "0.0.0.0:8081": true, "127.0.0.1:81": false, "8.8.8.8:8081": false} {
		if got := own(netip.MustParseAddrPort(address)); got != want {
			t.Errorf("own(%s) = %v, want %v", address, got, want)
		}
	}
}
