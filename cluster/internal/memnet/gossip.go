package memnet

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const gossipPort = 7946

// GossipTransport is a memberlist.Transport whose datagrams can be lost, delayed and reordered.
// memberlist.MockTransport is unsuitable because it blocks on dead members.
type GossipTransport struct {
	host    *Host
	Address *net.UDPAddr
	streams *listener
	packets chan *memberlist.Packet
}

// Gossip returns a new gossip transport for the host.
func (h *Host) Gossip() *GossipTransport {
	n := h.network
	n.mu.Lock()
	g := &GossipTransport{host: h, Address: &net.UDPAddr{IP: n.ips[h.name], Port: gossipPort}, packets: make(chan *memberlist.Packet, 256)}
	n.gossip[g.Address.String()] = g
	n.mu.Unlock()
	g.streams = h.listen(g.Address.String())
	return g
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (g *GossipTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return g.Address.IP, g.Address.Port, nil
}

// WriteTo implements memberlist.Transport.
func (g *GossipTransport) WriteTo(b []byte, address string) (time.Time, error) {
	now := time.Now()
	n := g.host.network
	n.gossiped.Add(int64(len(b)))
	if n.capture != nil {
		n.capture(address, b)
	}
	n.mu.Lock()
	to := n.gossip[address]
	n.mu.Unlock()
	g.host.mu.Lock()
	down := g.host.down
	g.host.mu.Unlock()
	if to == nil || down {
		return now, nil
	}
	delay, arrives := n.link(g.host.name, to.host.name).sampleDelay()
	if !arrives {
		return now, nil
	}
	packet := &memberlist.Packet{Buf: append([]byte(nil), b...), From: g.Address}
	if delay == 0 {
		to.deliver(packet)
	} else {
		time.AfterFunc(delay, func() { to.deliver(packet) })
	}
	return now, nil
}

func (g *GossipTransport) deliver(packet *memberlist.Packet) {
	packet.Timestamp = time.Now()
	select {
	case g.packets <- packet:
	default:
	}
}

// PacketCh implements memberlist.Transport.
func (g *GossipTransport) PacketCh() <-chan *memberlist.Packet { return g.packets }

// DialTimeout implements memberlist.Transport.
func (g *GossipTransport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := g.host.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return byteCountingConn{c, &g.host.network.gossiped}, nil
}

type byteCountingConn struct {
	net.Conn

	bytes *atomic.Int64
}

func (c byteCountingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c byteCountingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.bytes.Add(int64(n))
	return n, err
}

// StreamCh implements memberlist.Transport.
func (g *GossipTransport) StreamCh() <-chan net.Conn { return g.streams.waiting }

// Shutdown implements memberlist.Transport.
func (g *GossipTransport) Shutdown() error {
	n := g.host.network
	n.mu.Lock()
	if n.gossip[g.Address.String()] == g {
		delete(n.gossip, g.Address.String())
	}
	n.mu.Unlock()
	return g.streams.Close()
}
