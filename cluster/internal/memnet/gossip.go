package memnet

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// GossipNetwork is an in-memory network for memberlist. It drops undeliverable packets, on which
// memberlist.MockTransport would block.
type GossipNetwork struct {
	mu        sync.Mutex // guards the following fields
	endpoints map[string]*Endpoint
	next      int
	cuts      map[[2]string]bool // by source and destination address

	recording bool
	recorded  []recordedPacket
}

type recordedPacket struct {
	to   string
	data []byte
}

// Record starts or stops capturing packets.
func (n *GossipNetwork) Record(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recording = on
}

// Replay resends the captured packets, as an attacker could.
func (n *GossipNetwork) Replay() {
	n.mu.Lock()
	recorded := n.recorded
	n.mu.Unlock()
	attacker := &Endpoint{net: n, Address: &net.TCPAddr{IP: net.IPv4(10, 9, 9, 9), Port: 1}}
	for _, p := range recorded {
		_, _ = attacker.WriteTo(p.data, p.to) // it never fails
		time.Sleep(time.Millisecond)
	}
}

// NewGossip returns an empty network.
func NewGossip() *GossipNetwork {
	return &GossipNetwork{endpoints: make(map[string]*Endpoint), cuts: make(map[[2]string]bool)}
}

// Open returns a new endpoint with a unique address.
func (n *GossipNetwork) Open() *Endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next++
	e := &Endpoint{
		net: n, Address: &net.TCPAddr{IP: net.IPv4(10, 0, 0, byte(n.next)), Port: 7946},
		packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn, 16),
	}
	n.endpoints[e.Address.String()] = e
	return e
}

// Cut blocks or restores both directions between a and b.
func (n *GossipNetwork) Cut(a, b *Endpoint, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[[2]string{a.Address.String(), b.Address.String()}] = cut
	n.cuts[[2]string{b.Address.String(), a.Address.String()}] = cut
}

func (n *GossipNetwork) reach(from *Endpoint, to string) *Endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cuts[[2]string{from.Address.String(), to}] {
		return nil
	}
	return n.endpoints[to]
}

func (n *GossipNetwork) capture(to string, data []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.recording {
		n.recorded = append(n.recorded, recordedPacket{to, append([]byte(nil), data...)})
	}
}

// Endpoint is one member's memberlist.Transport.
type Endpoint struct {
	net     *GossipNetwork
	Address *net.TCPAddr
	packets chan *memberlist.Packet
	streams chan net.Conn
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (e *Endpoint) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return e.Address.IP, e.Address.Port, nil
}

// WriteTo implements memberlist.Transport.
func (e *Endpoint) WriteTo(b []byte, address string) (time.Time, error) {
	now := time.Now()
	e.net.capture(address, b)
	if to := e.net.reach(e, address); to != nil {
		select {
		case to.packets <- &memberlist.Packet{Buf: append([]byte(nil), b...), From: e.Address, Timestamp: now}:
		default:
		}
	}
	return now, nil
}

// PacketCh implements memberlist.Transport.
func (e *Endpoint) PacketCh() <-chan *memberlist.Packet { return e.packets }

// DialTimeout implements memberlist.Transport.
func (e *Endpoint) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
	to := e.net.reach(e, address)
	if to == nil {
		return nil, fmt.Errorf("dial %s: no route", address)
	}
	mine, theirs := net.Pipe()
	select {
	case to.streams <- theirs:
		return mine, nil
	default:
		return nil, errors.Join(errors.New("dial: queue full"), mine.Close(), theirs.Close())
	}
}

// StreamCh implements memberlist.Transport.
func (e *Endpoint) StreamCh() <-chan net.Conn { return e.streams }

// Shutdown implements memberlist.Transport.
func (e *Endpoint) Shutdown() error {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	delete(e.net.endpoints, e.Address.String())
	return nil
}
