package netfault

import (
	"io"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Network forwards IP packets between hosts. It is safe for concurrent use.
type Network struct {
	wg sync.WaitGroup

	mu         sync.Mutex // guards the following fields
	devices    map[netip.Addr]io.ReadWriteCloser
	impairment map[directedHostPair]Impairment
	queues     map[directedHostPair]*delayQueue
	closed     bool
}

type directedHostPair struct{ from, to netip.Addr }

// NewNetwork returns a network without hosts.
func NewNetwork() *Network {
	return &Network{
		devices: make(map[netip.Addr]io.ReadWriteCloser), impairment: make(map[directedHostPair]Impairment),
		queues: make(map[directedHostPair]*delayQueue),
	}
}

// Set applies w to the packets sent from one host to another. The reverse direction is unchanged.
func (n *Network) Set(from, to netip.Addr, w Impairment) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if w == (Impairment{}) {
		delete(n.impairment, directedHostPair{from, to})
		return
	}
	n.impairment[directedHostPair{from, to}] = w
}

// Close stops forwarding packets.
func (n *Network) Close() {
	n.mu.Lock()
	n.closed = true
	for _, device := range n.devices {
		device.Close() //nolint:errcheck // shutting down
	}
	n.mu.Unlock()
	n.wg.Wait()
}

// join connects a host's device. Each Read or Write on the device must transfer one whole packet.
func (n *Network) join(address netip.Addr, device io.ReadWriteCloser) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if former := n.devices[address]; former != nil {
		former.Close() //nolint:errcheck // its host has left
	}
	n.devices[address] = device
	n.wg.Go(func() { n.forward(address, device) })
}

// maxPacket is the size limit of an IPv4 packet.
const maxPacket = 1 << 16

// forward forwards a host's packets until its device is closed.
func (n *Network) forward(from netip.Addr, device io.Reader) {
	packet := make([]byte, maxPacket)
	for {
		size, err := device.Read(packet)
		if err != nil {
			return
		}
		if to, ok := destination(packet[:size]); ok {
			n.send(directedHostPair{from, to}, packet[:size])
		}
	}
}

func destination(packet []byte) (netip.Addr, bool) {
	const header, at, version4 = 20, 16, 4
	if len(packet) < header || packet[0]>>4 != version4 {
		return netip.Addr{}, false
	}
	return netip.AddrFrom4([4]byte(packet[at : at+4])), true
}

// send applies the link's impairment to a packet and delivers it. It does not retain the slice.
func (n *Network) send(w directedHostPair, packet []byte) {
	n.mu.Lock()
	impairment, device := n.impairment[w], n.devices[w.to]
	n.mu.Unlock()
	if device == nil {
		return
	}
	for range impairment.copies() {
		if impairment.instant() {
			device.Write(packet) //nolint:errcheck // equivalent to packet loss
			continue
		}
		n.sendLater(w, impairment, packet, device)
	}
}

func (n *Network) sendLater(w directedHostPair, impairment Impairment, packet []byte, device io.Writer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	q := n.queues[w]
	if q == nil {
		q = &delayQueue{}
		n.queues[w] = q
	}
	at, ok := q.arrival(impairment, len(packet), time.Now())
	if !ok || n.closed {
		return
	}
	kept := append([]byte(nil), packet...)
	n.wg.Add(1)
	// Timers with the same deadline may reorder packets, which TCP tolerates.
	time.AfterFunc(time.Until(at), func() {
		defer n.wg.Done()
		n.mu.Lock()
		q.bytes -= len(kept)
		closed := n.closed
		n.mu.Unlock()
		if !closed {
			device.Write(kept) //nolint:errcheck // as above
		}
	})
}

// Impairment describes the faults of one direction of a link. The zero value means none.
type Impairment struct {
	Cut       bool    // silently drop all packets
	Loss      float64 // fraction of packets dropped
	Duplicate float64 // fraction of packets duplicated
	Delay     time.Duration
	Jitter    time.Duration // maximum random delay added to Delay; it does not reorder packets
	Rate      int64         // bytes per second; 0 is unlimited
}

// copies returns how many copies of a packet to deliver.
func (w Impairment) copies() int {
	switch {
	case w.Cut, w.Loss > 0 && rand.Float64() < w.Loss:
		return 0
	case w.Duplicate > 0 && rand.Float64() < w.Duplicate:
		return 2
	}
	return 1
}

func (w Impairment) instant() bool { return w.Delay == 0 && w.Jitter == 0 && w.Rate == 0 }

// maxQueued limits the bytes queued for one direction of a link. Further packets are dropped.
const maxQueued = 4 << 20

// delayQueue computes the delivery times of the packets in one direction of a link.
type delayQueue struct {
	bytes int
	last  time.Time // delivery time of the most recently queued packet
	free  time.Time // when the rate limit admits the next packet
}

// arrival returns the delivery time of a packet sent now. ok is false if the queue is full.
func (q *delayQueue) arrival(w Impairment, size int, now time.Time) (at time.Time, ok bool) {
	if q.bytes+size > maxQueued {
		return time.Time{}, false
	}
	at = now
	if w.Rate > 0 {
		if q.free.Before(now) {
			q.free = now
		}
		q.free = q.free.Add(time.Duration(int64(size) * int64(time.Second) / w.Rate))
		at = q.free
	}
	at = at.Add(w.Delay)
	if w.Jitter > 0 {
		at = at.Add(rand.N(w.Jitter))
	}
	if at.Before(q.last) {
		at = q.last
	}
	q.last = at
	q.bytes += size
	return at, true
}
