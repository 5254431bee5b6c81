package localnode

import (
	"crypto/rand"
	"errors"
	"io/fs"
	mathrand "math/rand/v2"
	"net/netip"
	"os"
	"runtime"
)

// Member describes a node of a local cluster.
type Member struct {
	Name, Data, KeyFile       string
	HTTP, Admin, Peer, Gossip string // HOST:PORT
}

// Flags returns the flags that describe m.
func (m Member) Flags() []string {
	return []string{
		"--name", m.Name, "--data", m.Data, "--cluster-key-file", m.KeyFile,
		"--http", m.HTTP, "--admin", m.Admin, "--peer-addr", m.Peer, "--gossip", m.Gossip,
	}
}

// NewKey returns a random cluster key.
func NewKey() string { return rand.Text() + rand.Text() }

// EnsureKey writes a random cluster key to a file, unless the file exists.
func EnsureKey(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(path, []byte(NewKey()), 0o600)
}

// Loopback returns the first address of a random /24 subnet of 127.0.0.0/8, so that the fixed ports of
// concurrent clusters do not conflict. Only Linux has such addresses; elsewhere it returns 127.0.0.1.
func Loopback() netip.Addr {
	if runtime.GOOS != "linux" {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	pick := func() byte { return byte(1 + mathrand.IntN(254)) } //nolint:gosec // needs no secret
	return netip.AddrFrom4([4]byte{127, pick(), pick(), 1})
}
