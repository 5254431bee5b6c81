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
type Gossip struct {
	mu    sync.Mutex // guards the following fields
	ends  map[string]*End
	next  int
	apart map[[2]string]bool // by source and destination address

	recording bool
	recorded  []recordedPacket
}

type recordedPacket struct {
	to   string
	data []byte
}

// Record starts or stops capturing packets.
func (n *Gossip) Record(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recording = on
}

// Replay resends the captured packets, as an attacker could.
func (n *Gossip) Replay() {
	n.mu.Lock()
	recorded := n.recorded
	n.mu.Unlock()
	stranger := &End{net: n, Address: &net.TCPAddr{IP: net.IPv4(10, 9, 9, 9), Port: 1}}
	for _, p := range recorded {
		_, _ = stranger.WriteTo(p.data, p.to) // it never fails
		time.Sleep(time.Millisecond)
	}
}

// NewGossip returns an empty network.
func NewGossip() *Gossip {
	return &Gossip{ends: make(map[string]*End), apart: make(map[[2]string]bool)}
}

// Open returns a new endpoint with a unique address.
func (n *Gossip) Open() *End {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next++
	e := &End{
		net: n, Address: &net.TCPAddr{IP: net.IPv4(10, 0, 0, byte(n.next)), Port: 7946},
		packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn, 16),
	}
	n.ends[e.Address.String()] = e
	return e
}

// Cut blocks or restores both directions between a and b.
func (n *Gossip) Cut(a, b *End, apart bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.apart[[2]string{a.Address.String(), b.Address.String()}] = apart
	n.apart[[2]string{b.Address.String(), a.Address.String()}] = apart
}

func (n *Gossip) reach(from *End, to string) *End {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.apart[[2]string{from.Address.String(), to}] {
		return nil
	}
	return n.ends[to]
}

func (n *Gossip) keep(to string, data []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.recording {
		n.recorded = append(n.recorded, recordedPacket{to, append([]byte(nil), data...)})
	}
}

// Endpoint is one member's memberlist.Transport.
type End struct {
	net     *Gossip
	Address *net.TCPAddr
	packets chan *memberlist.Packet
	streams chan net.Conn
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (e *End) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return e.Address.IP, e.Address.Port, nil
}

// WriteTo implements memberlist.Transport.
func (e *End) WriteTo(b []byte, address string) (time.Time, error) {
	now := time.Now()
	e.net.keep(address, b)
	if to := e.net.reach(e, address); to != nil {
		select {
		case to.packets <- &memberlist.Packet{Buf: append([]byte(nil), b...), From: e.Address, Timestamp: now}:
		default:
		}
	}
	return now, nil
}

// PacketCh implements memberlist.Transport.
func (e *End) PacketCh() <-chan *memberlist.Packet { return e.packets }

// DialTimeout implements memberlist.Transport.
func (e *End) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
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
func (e *End) StreamCh() <-chan net.Conn { return e.streams }

// Shutdown implements memberlist.Transport.
func (e *End) Shutdown() error {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	delete(e.net.ends, e.Address.String())
	return nil
}
