package raftnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// stopIdleFollower stops a follower that has the whole log, and returns once Raft has queued an
// empty append for it.
func stopIdleFollower(c *muxCluster) (leader, follower int) {
	c.apply(0, "before")
	c.settled(0)
	leader = c.leader(0, -1)
	follower = (leader + 1) % len(c.nodes)
	c.stop(follower)
	time.Sleep(3 * time.Second)
	return leader, follower
}

// rewoundConn is a connection whose first bytes can be read again.
type rewoundConn struct {
	net.Conn

	r io.Reader
}

func (c rewoundConn) Read(p []byte) (int, error) { return c.r.Read(p) }

// onlyControl serves control connections and closes the others.
func onlyControl(m *Mux) func(net.Conn) {
	return func(conn net.Conn) {
		go func() {
			hello := make([]byte, 6) // length, version and kind
			if _, err := io.ReadFull(conn, hello); err != nil || wire.ConnKind(hello[5]) != wire.ConnControl {
				_ = conn.Close()
				return
			}
			m.Serve(rewoundConn{conn, io.MultiReader(bytes.NewReader(hello), conn)})
		}()
	}
}

// A transfer to a follower that gets heartbeats but no appends would stop the shard until it does.
func TestSuccessorMustReceiveAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMuxCluster(t, 1, fault.Set{})
		defer c.close()
		at, next := stopIdleFollower(c)
		leader, node := c.nodes[at].replicas[0], c.nodes[next]
		find := func() error {
			time.Sleep(2 * maxDialPause)
			_, err := leader.transport.FindSuccessor(t.Context(), node.replicas[0].id, leader.raft.LastIndex())
			return err
		}
		c.run(next)
		c.net.Handle(node.name, onlyControl(node.mux))
		if err := find(); !errors.Is(err, errSuccessorNotReady) {
			t.Errorf("FindSuccessor without an append link = %v, want %v", err, errSuccessorNotReady)
		}
		c.net.Handle(node.name, node.mux.Serve)
		if err := find(); err != nil {
			t.Errorf("FindSuccessor with both links = %v", err)
		}
	})
}

// The two links back off independently, but a peer that gets heartbeats must also get appends.
func TestLinksReconnectTogether(t *testing.T) {
	const allowed = 10 * time.Millisecond
	for down := time.Duration(0); down < maxDialPause; down += maxDialPause / 5 {
		synctest.Test(t, func(t *testing.T) {
			c := newMuxCluster(t, 1, fault.Set{})
			defer c.close()
			at, next := stopIdleFollower(c)
			links, err := c.nodes[at].mux.peer(c.nodes[next].name)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(down)
			c.run(next)
			// A connection is not enough: the heartbeat that caused the dial may expire before it is sent.
			for conn := links.control.connection(); conn == nil || conn.received.Load() == 0; conn = links.control.connection() {
				time.Sleep(time.Millisecond)
			}
			time.Sleep(allowed)
			if links.appends.connection() == nil {
				t.Errorf("the append link is still down %v after the first response on the control link", allowed)
			}
		})
	}
}
