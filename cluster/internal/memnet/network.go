package memnet

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Network is an in-memory network of named hosts. It replaces real sockets in synctest bubbles,
// where they would keep virtual time from advancing. By default it has no delay or packet loss.
type Network struct {
	// Default is the initial configuration of every link. Set it before the first host boots.
	Default LinkConfig
	// Interrupted, if set, is called when a host goes down, boots, or has its connections reset.
	// The second argument is true if the host went down. Set it before the first host boots.
	Interrupted func(host string, off bool)

	seed     uint64
	gossiped atomic.Int64
	latency  func(from, to string) time.Duration // if set, replaces LinkConfig.Delay
	capture  func(to string, datagram []byte)    // if set, sees every datagram sent

	mu        sync.Mutex        // guards the following fields
	hosts     map[string]*Host  // hosts that are up
	ips       map[string]net.IP // stable across reboots; gossip needs IP addresses
	links     map[[2]string]*link
	halfOpen  map[string][]*conn          // connections that peers still hold to each powered-off host
	gossip    map[string]*GossipTransport // by address
	listeners map[string]*listener        // by address
}

// LinkConfig describes the delay and faults of one direction between two hosts.
type LinkConfig struct {
	Cut    bool          // streams stall and datagrams are dropped
	Delay  time.Duration // one-way latency
	Jitter time.Duration // maximum extra delay; reorders datagrams
	Loss   float64       // fraction of datagrams dropped and of segments retransmitted

	Bandwidth int  // bytes per second of each connection; 0 means unlimited
	Backoff   bool // models TCP backoff: data held up by a cut waits twice as long
}

const retransmitDelay = 200 * time.Millisecond

var errConnectionReset = errors.New("connection reset by peer")

// NewNetwork returns an empty network. seed determines loss and jitter.
func NewNetwork(seed uint64) *Network {
	return &Network{
		seed: seed, hosts: make(map[string]*Host), ips: make(map[string]net.IP),
		links: make(map[[2]string]*link), halfOpen: make(map[string][]*conn), gossip: make(map[string]*GossipTransport),
		listeners: make(map[string]*listener),
	}
}

// link is one direction between two hosts. It has its own random source, so that traffic on other
// links does not change its sequence of delays and losses.
type link struct {
	network  *Network
	from, to string

	mu      sync.Mutex // guards the following fields
	random  *rand.Rand
	config  LinkConfig
	healed  time.Time     // when the last cut ended
	changed chan struct{} // closed and cleared when config changes; nil without waiters
}

// cut reports whether the link is cut and, if so, returns a channel that signals a change.
func (l *link) cut() (is bool, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.config.Cut {
		return false, nil
	}
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return true, l.changed
}

func (n *Network) link(from, to string) *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.links[[2]string{from, to}]
	if l == nil {
		name := fnv.New64a()
		name.Write([]byte(from + "→" + to))
		l = &link{network: n, from: from, to: to, random: rand.New(rand.NewPCG(n.seed, name.Sum64())), config: n.Default}
		n.links[[2]string{from, to}] = l
	}
	return l
}

// sampleDelay picks a random delay for a packet and reports whether a datagram would arrive.
func (l *link) sampleDelay() (d time.Duration, arrives bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.config
	if latency := l.network.latency; latency != nil {
		w.Delay = latency(l.from, l.to)
	}
	if w.Jitter == 0 && w.Loss == 0 {
		return w.Delay, !w.Cut
	}
	if d = w.Delay; w.Jitter > 0 {
		d += time.Duration(l.random.Int64N(int64(w.Jitter)))
	}
	if l.random.Float64() < w.Loss {
		return d + retransmitDelay, false
	}
	return d, !w.Cut
}

// transmitTime returns how long size bytes occupy a connection.
func (l *link) transmitTime(size int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.config.Bandwidth == 0 {
		return 0
	}
	return time.Duration(size) * time.Second / time.Duration(l.config.Bandwidth)
}

// withBackoff postpones data that was due while the link was cut, as TCP's backoff would.
func (l *link) withBackoff(at time.Time) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.config.Backoff || at.IsZero() || !at.Before(l.healed) {
		return at
	}
	return l.healed.Add(l.healed.Sub(at))
}

// Set changes the configuration of one direction.
func (n *Network) Set(from, to string, f func(*LinkConfig)) {
	l := n.link(from, to)
	l.mu.Lock()
	defer l.mu.Unlock()
	wasCut := l.config.Cut
	f(&l.config)
	if wasCut && !l.config.Cut {
		l.healed = time.Now()
	}
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// Cut blocks or restores one direction.
func (n *Network) Cut(from, to string, is bool) {
	n.Set(from, to, func(w *LinkConfig) { w.Cut = is })
}

// Boot starts a host and resets any connections that peers still hold from before it went down. It
// panics if the host is already up.
func (n *Network) Boot(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hosts[name] != nil {
		panic("memnet: host is up: " + name)
	}
	return n.bootLocked(name)
}

func (n *Network) bootLocked(name string) *Host {
	if n.ips[name] == nil {
		n.ips[name] = net.IPv4(10, 0, 0, byte(len(n.ips)+1))
	}
	h := &Host{network: n, name: name, conns: make(map[*conn]struct{})}
	n.hosts[name] = h
	n.Interrupt(name, false)
	for _, c := range n.halfOpen[name] {
		c.reset()
	}
	delete(n.halfOpen, name)
	return h
}

// Names returns the names of all hosts that are up.
func (n *Network) Names() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.hosts))
}

// GossipBytes returns the total gossip traffic sent, including lost packets.
func (n *Network) GossipBytes() int64 { return n.gossiped.Load() }

// Interrupt calls Interrupted, if it is set.
func (n *Network) Interrupt(host string, off bool) {
	if n.Interrupted != nil {
		n.Interrupted(host, off)
	}
}

// GossipAddress returns a host's gossip address. The host need not be up.
func (n *Network) GossipAddress(host string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ips[host] == nil {
		n.ips[host] = net.IPv4(10, 0, 0, byte(len(n.ips)+1))
	}
	return fmt.Sprintf("%s:%d", n.ips[host], gossipPort)
}

// Up returns the named host, booting it if necessary.
func (n *Network) Up(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if h := n.hosts[name]; h != nil {
		return h
	}
	return n.bootLocked(name)
}

// Listen listens on address, booting its host if necessary.
func (n *Network) Listen(address string) net.Listener {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		panic(err)
	}
	return n.Up(host).Listen(address)
}

// Dial connects from the host "client".
func (n *Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return n.Up("client").Dial(ctx, network, address)
}

// nameOf maps an IP address to its host name. Other strings are returned unchanged.
func (n *Network) nameOf(host string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, ip := range n.ips {
		if ip.String() == host {
			return name
		}
	}
	return host
}
