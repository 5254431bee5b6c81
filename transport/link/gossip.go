package link

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

const (
	// gossipStreams bounds the accepted streams that are open, streamsPerStranger
	// those of one address from which no peer has proved anything yet.
	gossipStreams      = 32
	streamsPerStranger = 4
	// maxGossipStream bounds the bytes of one. What a node tells of 255 nodes with the
	// longest names and addresses, and of all shards, is less than 200 KiB.
	maxGossipStream = 512 << 10
)

var errGossipStream = fmt.Errorf("transport: more than %d bytes in one stream of gossip", maxGossipStream)

// GossipGuard bounds what strangers can cost with streams to the port of gossip. The
// library that reads them keeps all of a stream in memory before it can tell whether
// the sender has the cluster key, up to 20 MB for each, and takes as many as come.
// What is sent stays the same, so nodes of earlier versions notice nothing.
type GossipGuard struct {
	strangers *connlimit.Strangers
	refused   *connlimit.Refusals
}

// GuardGossip makes the guard. Peers that have used the link before have places of their own.
func (l *Link) GuardGossip() *GossipGuard {
	return &GossipGuard{
		strangers: connlimit.NewStrangers(gossipStreams, streamsPerStranger, l.known),
		refused:   connlimit.NewRefusals(l.log, slog.LevelWarn, "cut off a stream of gossip", func() { l.count("gossip") }),
	}
}

// Accepted gives an accepted stream its bounds. After Close it takes none.
func (g *GossipGuard) Accepted(conn net.Conn) (net.Conn, bool) {
	guest, ok := g.strangers.Admit(conn)
	if !ok {
		return nil, false
	}
	stream := &gossipStream{Conn: conn, left: maxGossipStream}
	stream.closed = func() {
		switch dropped := g.strangers.Release(guest, false); {
		case dropped:
			g.refused.Note(connlimit.PeerOf(conn), "error", connlimit.ErrCrowded)
		case stream.left <= 0:
			g.refused.Note(connlimit.PeerOf(conn), "error", errGossipStream)
		}
	}
	return stream, true
}

// Dialled bounds the answer on a stream that this node has opened: who is at a
// seed's address may be anybody.
func (g *GossipGuard) Dialled(conn net.Conn) net.Conn {
	return &gossipStream{Conn: conn, left: maxGossipStream, closed: func() {}}
}

// Close closes the accepted streams.
func (g *GossipGuard) Close() { g.strangers.Close() }

// gossipStream is a stream of which so many bytes may still be read.
type gossipStream struct {
	net.Conn

	left   int // owned by the goroutine that reads, and closes
	once   sync.Once
	closed func()
}

// Read implements net.Conn.
func (s *gossipStream) Read(p []byte) (int, error) {
	if s.left <= 0 {
		return 0, errGossipStream
	}
	n, err := s.Conn.Read(p[:min(len(p), s.left)])
	s.left -= n
	return n, err
}

// Close implements net.Conn.
func (s *gossipStream) Close() error {
	err := s.Conn.Close()
	s.once.Do(s.closed)
	if errors.Is(err, net.ErrClosed) {
		return nil // it had to go for another one
	}
	return err
}
