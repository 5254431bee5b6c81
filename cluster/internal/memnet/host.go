package memnet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Host is a machine on the network, from Network.Boot until Down.
type Host struct {
	network *Network
	name    string

	mu        sync.Mutex // guards the following fields
	down      bool
	conns     map[*conn]struct{} // open local ends
	listeners []*listener
}

// Listen listens on address. It panics if the address is in use.
func (h *Host) Listen(address string) net.Listener { return h.listen(address) }

func (h *Host) listen(address string) *listener {
	l := &listener{host: h, address: addr(address), waiting: make(chan net.Conn), closed: make(chan struct{})}
	h.network.mu.Lock()
	taken := h.network.listeners[address] != nil
	h.network.listeners[address] = l
	h.network.mu.Unlock()
	if taken {
		panic("memnet: address in use: " + address)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.listeners = append(h.listeners, l)
	return l
}

// OpenConns describes the host's open connections.
func (h *Host) OpenConns() (ends []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for c := range h.conns {
		ends = append(ends, fmt.Sprintf("%v–%v", c.local, c.remote))
	}
	return ends
}

// Down disconnects the host permanently. Normally, peers see their connections reset immediately,
// as after a process exit. If powerLoss is set, peers notice only when they time out or the host
// boots again.
func (h *Host) Down(powerLoss bool) {
	n := h.network
	n.Interrupt(h.name, true)
	n.mu.Lock()
	delete(n.hosts, h.name)
	maps.DeleteFunc(n.gossip, func(_ string, e *GossipTransport) bool { return e.host == h })
	n.mu.Unlock()
	h.mu.Lock()
	h.down = true
	conns, listeners := h.conns, h.listeners
	h.conns, h.listeners = nil, nil
	h.mu.Unlock()
	for _, l := range listeners {
		_ = l.Close() // always nil
	}
	for c := range conns {
		c.reset()
		if !powerLoss {
			c.peer.reset()
			continue
		}
		n.mu.Lock()
		n.halfOpen[h.name] = append(n.halfOpen[h.name], c.peer)
		n.mu.Unlock()
	}
}

// track registers a connection. It returns false if the host is down.
func (h *Host) track(c *conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.down {
		return false
	}
	h.conns[c] = struct{}{}
	return true
}

func (h *Host) untrack(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.conns, c)
}

func dialError(address, text string) error {
	return &net.OpError{Op: "dial", Net: "mem", Addr: addr(address), Err: errors.New(text)}
}

// Dial connects to address after one round trip.
func (h *Host) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	n := h.network
	if err := h.handshake(ctx, n.nameOf(name)); err != nil {
		return nil, err
	}
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, dialError(address, "connection refused")
	}
	mine, theirs := newPair(h, l)
	if !h.track(mine) || !l.host.track(theirs) {
		h.untrack(mine)
		return nil, dialError(address, "host is down")
	}
	select {
	case l.waiting <- theirs:
		return mine, nil
	case <-l.closed:
		err = dialError(address, "connection refused")
	case <-ctx.Done():
		err = ctx.Err()
	}
	return nil, errors.Join(err, mine.Close(), theirs.Close())
}

func awaitUncut(ctx context.Context, there, back *link) error {
	for {
		cut, changed := there.cut()
		if !cut {
			cut, changed = back.cut()
		}
		if !cut {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// handshake waits until neither direction is cut, and then for one round trip.
func (h *Host) handshake(ctx context.Context, to string) error {
	there, back := h.network.link(h.name, to), h.network.link(to, h.name)
	if err := awaitUncut(ctx, there, back); err != nil {
		return err
	}
	out, _ := there.sampleDelay()
	home, _ := back.sampleDelay()
	if out+home == 0 {
		return ctx.Err()
	}
	if !retry.Sleep(ctx, out+home) {
		return ctx.Err()
	}
	return nil
}

type addr string

func (addr) Network() string  { return "mem" }
func (a addr) String() string { return string(a) }

type listener struct {
	host    *Host
	address addr
	waiting chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.waiting:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		n := l.host.network
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.listeners[string(l.address)] == l {
			delete(n.listeners, string(l.address))
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return l.address }

// DialPeer is Dial with the signature of holdfast.Platform.Dial.
func (h *Host) DialPeer(ctx context.Context, address string) (net.Conn, error) {
	return h.Dial(ctx, "mem", address)
}

// ResetConns resets both ends of all the host's connections.
func (h *Host) ResetConns() {
	h.network.Interrupt(h.name, false)
	h.mu.Lock()
	conns := slices.Collect(maps.Keys(h.conns))
	h.mu.Unlock()
	for _, c := range conns {
		c.reset()
		c.peer.reset()
	}
}
