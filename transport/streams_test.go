package transport

import (
	"fmt"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

func (n *testNode) streams() int {
	return n.relay.Stats().InboundStreams
}

// An owner drops a stream's state when its sockets close or the ownership ends.
func TestInboundStreamsAreReleased(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		f.own("a")
		for round := range 4 {
			const rooms = 10
			var all []*websocket.Conn
			for i := range rooms {
				for _, name := range []string{"a", "b"} {
					all = append(all, f.nodes[name].open(fmt.Sprint("r", round, "-", i), ""))
				}
			}
			owner, other := f.nodes["a"], f.nodes["b"]
			if round%2 == 1 {
				owner, other = other, owner
			}
			if got := owner.streams(); got != 2*rooms {
				t.Errorf("round %d: with %d sockets in as many streams the owner knows %d", round, 2*rooms, got)
			}
			f.own(other.name) // with all sockets open
			time.Sleep(5 * time.Second)
			if was, is := owner.streams(), other.streams(); was != 0 || is != 2*rooms {
				t.Errorf("round %d: after a move the last owner knows %d streams, the new one %d, want none and %d", round, was, is, 2*rooms)
			}
			for _, c := range all {
				c.Close()
			}
			time.Sleep(5 * time.Second)
			if was, is := owner.streams(), other.streams(); was != 0 || is != 0 {
				t.Errorf("round %d: without sockets the nodes know %d and %d streams", round, was, is)
			}
		}
	})
}
