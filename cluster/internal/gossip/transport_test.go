package gossip

import (
	"bytes"
	"errors"
	"net"
	"testing"
)

type nopLimiter struct{}

func (nopLimiter) Accepted(conn net.Conn) (net.Conn, bool) { return conn, true }
func (nopLimiter) Dialled(conn net.Conn) net.Conn          { return conn }
func (nopLimiter) Close()                                  {}

// Unread traffic must not block Shutdown, since a node can fail before it starts gossip.
func TestShutdownWithUnreadTraffic(t *testing.T) {
	g, err := Listen("127.0.0.1:0", nopLimiter{})
	if err != nil {
		t.Fatal(err)
	}
	ip, port, err := g.FinalAdvertiseAddr("127.0.0.1", 0)
	if err != nil {
		t.Fatal(err)
	}
	address := (&net.TCPAddr{IP: ip, Port: port}).String()
	for _, network := range []string{"tcp", "udp"} {
		for range 3 {
			conn, err := net.Dial(network, address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := conn.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := errors.Join(g.Shutdown(), g.Shutdown()); err != nil {
		t.Errorf("Shutdown = %v", err)
	}
}

func TestKeyRotation(t *testing.T) {
	key := func(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }
	keys, err := NewKeys([][]byte{key(1), key(2)})
	if err != nil {
		t.Fatal(err)
	}
	for _, next := range [][][]byte{{key(2), key(1)}, {key(2)}, {key(3), key(4)}, {key(4), key(5)}} {
		if err := keys.Replace(next); err != nil {
			t.Fatalf("Replace = %v", err)
		}
		if got := keys.ring.GetKeys(); len(got) != len(next) || !bytes.Equal(got[0], next[0]) || !bytes.Equal(got[len(got)-1],
			next[len(next)-1]) {
			t.Errorf("keys = %v, want %v", got, next)
		}
	}
}
