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
	// Limits on inbound gossip streams, in total and per unknown address.
	gossipStreams     = 32
	streamsPerAddress = 4
	// maxGossipStream limits the size of a stream. The full state of 255 nodes is under 200 KiB.
	maxGossipStream = 512 << 10
)

var errGossipStream = fmt.Errorf("transport: gossip stream exceeds %d bytes", maxGossipStream)

// GossipLimiter limits the number and size of gossip streams. memberlist accepts any number of
// streams, and buffers up to 20 MB of each before it authenticates the sender.
type GossipLimiter struct {
	pending    *connlimit.PreAuthLimiter
	rejections *connlimit.RejectionLog
}

// GossipLimiter returns a limiter that reserves capacity for peers that have authenticated.
func (l *Connector) GossipLimiter() *GossipLimiter {
	return &GossipLimiter{
		pending:    connlimit.NewPreAuthLimiter(gossipStreams, streamsPerAddress, l.known),
		rejections: connlimit.NewRejectionLog(l.log, slog.LevelWarn, "gossip stream rejected", func() { l.count("gossip") }),
	}
}

// Accepted applies the limits to an inbound stream. It reports false after Close.
func (g *GossipLimiter) Accepted(conn net.Conn) (net.Conn, bool) {
	entry, ok := g.pending.Admit(conn)
	if !ok {
		return nil, false
	}
	stream := &limitedGossipConn{Conn: conn, left: maxGossipStream}
	stream.closed = func() {
		switch dropped := g.pending.Release(entry, false); {
		case dropped:
			g.rejections.Record(connlimit.RemoteAddr(conn), "error", connlimit.ErrEvicted)
		case stream.left <= 0:
			g.rejections.Record(connlimit.RemoteAddr(conn), "error", errGossipStream)
		}
	}
	return stream, true
}

// Dialled applies the size limit to an outbound stream, since the remote end is unauthenticated.
func (g *GossipLimiter) Dialled(conn net.Conn) net.Conn {
	return &limitedGossipConn{Conn: conn, left: maxGossipStream, closed: func() {}}
}

// Close closes the accepted streams.
func (g *GossipLimiter) Close() { g.pending.Close() }

type limitedGossipConn struct {
	net.Conn

	left   int // owned by the goroutine that reads and closes
	once   sync.Once
	closed func()
}

// Read implements net.Conn.
func (s *limitedGossipConn) Read(p []byte) (int, error) {
	if s.left <= 0 {
		return 0, errGossipStream
	}
	n, err := s.Conn.Read(p[:min(len(p), s.left)])
	s.left -= n
	return n, err
}

// Close implements net.Conn.
func (s *limitedGossipConn) Close() error {
	err := s.Conn.Close()
	s.once.Do(s.closed)
	if errors.Is(err, net.ErrClosed) {
		return nil // already evicted
	}
	return err
}
