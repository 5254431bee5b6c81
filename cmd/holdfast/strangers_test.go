package main

import (
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// memberlist buffers a stream's declared length before it can authenticate the sender.
func TestUnauthenticatedGossipMemoryLimit(t *testing.T) {
	t.Parallel()
	const (
		streams = 60
		claimed = 19 << 20
		most    = 200 << 20
		timeout = 20 * time.Second
	)
	c := prepareProcesses(t, 1)
	c.start(t, 0)
	if t.Failed() {
		return
	}
	before := peakMemory(t, c.nodes[0])
	address := c.args[0][slices.Index(c.args[0], "--gossip")+1]
	var sending sync.WaitGroup
	for i := range streams {
		sending.Go(func() {
			d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 3, byte(1+i))}}
			conn, err := d.DialContext(t.Context(), "tcp", address)
			if err != nil {
				t.Errorf("dial: %v", err)
				return
			}
			defer conn.Close()
			if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
				t.Error(err)
				return
			}
			const encrypted = 10 // memberlist's message type
			junk := make([]byte, claimed)
			copy(junk, []byte{encrypted, claimed >> 24, claimed >> 16 & 0xff, 0, 0})
			conn.Write(junk) // expected to fail
		})
	}
	sending.Wait()
	grown := peakMemory(t, c.nodes[0]) - before
	t.Logf("%d streams of %d MiB without the key took %d MiB", streams, claimed>>20, grown>>20)
	if grown > most {
		t.Errorf("unauthenticated streams took %d MiB of memory, want at most %d", grown>>20, most>>20)
	}
}
