package memnet

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"
)

// StreamNetwork is a Network on which a node's address is its name, and connections are passed to
// a handler without a handshake.
type StreamNetwork struct {
	*Network

	mu       sync.Mutex // guards handlers, and serializes the booting of hosts
	handlers map[string]func(net.Conn)

	delayMu sync.Mutex // guards delay and serializes calls to it
	delay   func(from, to string) time.Duration
}

// NewStreamNetwork returns a fully connected network with a latency of 100 µs.
func NewStreamNetwork() *StreamNetwork {
	n := &StreamNetwork{Network: NewNetwork(0), handlers: make(map[string]func(net.Conn))}
	n.SetDelay(func(string, string) time.Duration { return 100 * time.Microsecond })
	n.latency = func(from, to string) time.Duration {
		n.delayMu.Lock()
		defer n.delayMu.Unlock()
		return n.delay(from, to)
	}
	return n
}

// SetDelay sets the function that gives the one-way latency of each write.
func (n *StreamNetwork) SetDelay(f func(from, to string) time.Duration) {
	n.delayMu.Lock()
	defer n.delayMu.Unlock()
	n.delay = f
}

// Handle passes a node's new connections to accept. If accept is nil, they are refused.
func (n *StreamNetwork) Handle(node string, accept func(net.Conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Up(node)
	n.handlers[node] = accept
}

// DialFrom returns a node's dial function.
func (n *StreamNetwork) DialFrom(from string) func(ctx context.Context, to string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		if err := awaitUncut(ctx, n.link(from, to), n.link(to, from)); err != nil {
			return nil, err
		}
		n.mu.Lock()
		host, accept := n.Up(from), n.handlers[to]
		n.mu.Unlock()
		if accept == nil {
			return nil, dialError(to, "connection refused")
		}
		mine, theirs := newPair(host, &listener{host: n.Up(to), address: addr(to)})
		mine.host.track(mine)
		theirs.host.track(theirs)
		accept(theirs)
		return mine, nil
	}
}

// Isolate cuts or restores all links of a node.
func (n *StreamNetwork) Isolate(node string, is bool) {
	for _, other := range n.Names() {
		n.Cut(node, other, is)
		n.Cut(other, node, is)
	}
}

// Reset breaks all connections.
func (n *StreamNetwork) Reset() {
	for _, name := range n.Names() {
		n.Up(name).ResetConns()
	}
}

// GossipNetwork is a Network of anonymous gossip members, whose datagrams can be replayed.
type GossipNetwork struct {
	network  *Network
	attacker func() *GossipTransport // opened on first use, so that members are numbered from 10.0.0.1

	mu        sync.Mutex // guards the following fields
	members   int
	recording bool
	recorded  []datagram
}

type datagram struct {
	to   string
	data []byte
}

// NewGossip returns an empty network.
func NewGossip() *GossipNetwork {
	n := &GossipNetwork{network: NewNetwork(0)}
	n.attacker = sync.OnceValue(n.Open)
	n.network.capture = func(to string, data []byte) {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.recording {
			n.recorded = append(n.recorded, datagram{to, slices.Clone(data)})
		}
	}
	return n
}

// Open returns a new endpoint with a unique address.
func (n *GossipNetwork) Open() *GossipTransport {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members++
	return n.network.Boot(strconv.Itoa(n.members)).Gossip()
}

// Cut blocks or restores both directions between a and b.
func (n *GossipNetwork) Cut(a, b *GossipTransport, is bool) {
	n.network.Cut(a.host.name, b.host.name, is)
	n.network.Cut(b.host.name, a.host.name, is)
}

// Record starts or stops capturing datagrams.
func (n *GossipNetwork) Record(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recording = on
}

// Replay resends the captured datagrams, as an attacker could.
func (n *GossipNetwork) Replay() {
	n.mu.Lock()
	recorded := n.recorded
	n.mu.Unlock()
	for _, d := range recorded {
		_, _ = n.attacker().WriteTo(d.data, d.to) // it never fails
		time.Sleep(time.Millisecond)
	}
}
