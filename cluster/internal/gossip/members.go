package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Member is a node's process as seen by gossip. A restarted node is a new Member.
type Member struct {
	Node     placement.NodeID
	Start    uint64
	Zone     string
	PeerAddr string // address of the peer listener
	Alive    bool
	Cluster  string // empty until the node has joined a cluster
	Epoch    replica.Epoch
	// Directory identifies the data directory. Start counts from 1 again in a new directory.
	Directory replica.DirectoryID

	gossipAddr string
	since      time.Time // when Alive last changed
	leaving    bool      // has announced its departure
	unverified bool      // was dead, and gossip now reports it alive; see MarkVerified
}

// outranks decides between two members with the same node name, and reports whether m wins. A
// member that has not joined a cluster does not displace one that has, because the newcomer may be
// misconfigured with a duplicate name.
func (m Member) outranks(other Member) bool {
	switch {
	case m.Alive != other.Alive:
		return m.Alive
	case (m.Cluster == "") != (other.Cluster == ""):
		return m.Cluster != ""
	default:
		return m.Start > other.Start
	}
}

// Config configures a MemberTracker.
type Config struct {
	Node         placement.NodeID
	Start        uint64
	Meta         Meta
	Bind         string // UDP and TCP host:port; unused if Transport is set
	Advertise    string // host or host:port; defaults to Bind
	Keys         *Keys  // nil disables encryption
	Transport    memberlist.Transport
	Changed      func()       // called when a member changes; must not block
	OnUnverified func()       // called when a member becomes unverified; must not block; nil disables verification
	OnNewerEpoch func(Member) // called for a member of a later epoch of this cluster; must not block; may be nil
	Hints        *OwnerHintCache
	Log          *slog.Logger
	// Slowdown multiplies the gossip intervals, for tests that cover days of virtual time.
	Slowdown int
}

// MemberTracker runs the gossip protocol and tracks the members.
type MemberTracker struct {
	// Immutable after New.
	list    *memberlist.Memberlist
	cfg     Config
	self    string // advertised gossip address
	started time.Time
	// timeout is broadcastTimeout scaled by Config.Slowdown.
	timeout time.Duration

	mu        sync.Mutex // guards the following fields
	meta      Meta
	known     map[string]Member           // by gossip name; dead members stay until their node restarts
	current   map[placement.NodeID]Member // see currentLocked; nil after known has changed
	duplicate Member                      // another node with this node's gossip name, if any
	refused   map[placement.NodeID]uint64 // start number of the last member of another epoch that was logged
}

// broadcastTimeout limits the wait for a leave or update message to spread.
const broadcastTimeout = 2 * time.Second

// maxBroadcastSlowdown caps Config.Slowdown for broadcasts, because joins and leaves wait for them.
const maxBroadcastSlowdown = 50

// New starts gossip. Use SeedDiscovery to find other members.
func New(cfg Config) (*MemberTracker, error) {
	m := &MemberTracker{cfg: cfg, timeout: broadcastTimeout, meta: cfg.Meta, started: time.Now(), known: make(map[string]Member)}
	m.refused = make(map[placement.NodeID]uint64)
	conf := memberlist.DefaultLANConfig()
	conf.Name = gossipName(cfg.Node, cfg.Start)
	conf.Transport = cfg.Transport
	if cfg.Keys != nil {
		conf.Keyring = cfg.Keys.ring
	}
	conf.Delegate = (*metaAndHintDelegate)(m)
	conf.Events = (*eventDelegate)(m)
	conf.Conflict = (*eventDelegate)(m)
	conf.Alive = (*foreignClusterFilter)(m)
	conf.Merge = (*foreignClusterFilter)(m)
	conf.LogOutput = io.Discard // MemberTracker logs the relevant events itself
	conf.GossipToTheDeadTime = 10 * time.Second
	if cfg.Slowdown > 1 {
		m.timeout = scale(m.timeout, min(cfg.Slowdown, maxBroadcastSlowdown))
		conf.GossipInterval = scale(conf.GossipInterval, min(cfg.Slowdown, maxBroadcastSlowdown))
		conf.PushPullInterval = scale(conf.PushPullInterval, cfg.Slowdown)
		conf.ProbeInterval, conf.ProbeTimeout = scale(conf.ProbeInterval, cfg.Slowdown), scale(conf.ProbeTimeout, cfg.Slowdown)
	}
	if err := setAddresses(conf, cfg); err != nil {
		return nil, err
	}
	var err error
	if m.list, err = memberlist.Create(conf); err != nil {
		return nil, fmt.Errorf("cluster: start gossip on %s: %w", cfg.Bind, err)
	}
	// Read the address only once, here: access to memberlist's local node is not synchronized.
	m.self = m.list.LocalNode().Address()
	return m, nil
}

// Self returns this node's advertised gossip address.
func (m *MemberTracker) Self() string { return m.self }

// Scale multiplies an interval by Config.Slowdown.
func (m *MemberTracker) Scale(pause time.Duration) time.Duration { return scale(pause, m.cfg.Slowdown) }

func scale(d time.Duration, factor int) time.Duration { return d * time.Duration(max(1, factor)) }

func setAddresses(conf *memberlist.Config, cfg Config) error {
	if cfg.Bind != "" {
		host, port, err := splitPort(cfg.Bind)
		if err != nil {
			return fmt.Errorf("cluster: gossip address %q: %w", cfg.Bind, err)
		}
		conf.BindAddr = host
		conf.BindPort = port
		conf.AdvertisePort = port
	}
	if cfg.Advertise == "" {
		return nil
	}
	host, port, err := splitPort(cfg.Advertise)
	if err != nil { // no port
		host, port = cfg.Advertise, conf.BindPort
	}
	address, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return fmt.Errorf("cluster: advertised address %q: %w", cfg.Advertise, err)
	}
	conf.AdvertiseAddr, conf.AdvertisePort = address.String(), port
	return nil
}

func splitPort(address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	port, err = strconv.Atoi(text)
	return host, port, err
}

// join exchanges state with the given addresses. It succeeds if at least one responds. memberlist
// cannot cancel an exchange, and waits 10 s for an unreachable address, so ctx is checked between them.
func (m *MemberTracker) join(ctx context.Context, addresses []string) (reached int, _ error) {
	var errs []error
	for _, address := range addresses {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		n, err := m.list.Join([]string{address})
		reached, errs = reached+n, append(errs, err)
	}
	if reached > 0 {
		return reached, nil
	}
	return 0, errors.Join(errs...)
}

// SetCluster announces this node's cluster and waits briefly for the update to spread.
func (m *MemberTracker) SetCluster(id string, epoch replica.Epoch) {
	m.mu.Lock()
	m.meta.Cluster, m.meta.Epoch = id, epoch
	m.mu.Unlock()
	// The only possible error is a timeout, which is common when many nodes join at once. The
	// broadcast continues regardless.
	_ = m.list.UpdateNode(m.timeout)
}

// All returns one member per node name, sorted by name. If gossip knows several processes of one
// node, All prefers the newest live one.
func (m *MemberTracker) All() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Collect(maps.Values(m.currentLocked()))
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(string(a.Node), string(b.Node)) })
	return all
}

// Address returns the peer address of a node's newest process.
func (m *MemberTracker) Address(node placement.NodeID) (string, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	member, ok := m.currentLocked()[node]
	return member.PeerAddr, ok
}

// currentLocked returns the member that represents each node. The result is cached, because every
// forwarded request looks up an address.
func (m *MemberTracker) currentLocked() map[placement.NodeID]Member {
	if m.current == nil {
		m.current = make(map[placement.NodeID]Member, len(m.known))
		for _, member := range m.known {
			// Comparing start numbers is not enough, because they begin again at 1 after a disk loss.
			if now, ok := m.current[member.Node]; !ok || member.outranks(now) {
				m.current[member.Node] = member
			}
		}
	}
	return m.current
}

// GossipAddrs returns the sorted gossip addresses of up to maxCachedAddrs other live members.
func (m *MemberTracker) GossipAddrs() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var addresses []string
	for _, member := range m.known {
		if member.Alive && member.Node != m.cfg.Node {
			addresses = append(addresses, member.gossipAddr)
		}
	}
	slices.Sort(addresses)
	return addresses[:min(len(addresses), maxCachedAddrs)]
}

// IsAlive reports whether a member with the given data directory is alive.
func (m *MemberTracker) IsAlive(directory replica.DirectoryID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, member := range m.known {
		if member.Alive && member.Directory == directory {
			return true
		}
	}
	return false
}

// Leave announces this node's departure so that peers need not wait for failure detection.
func (m *MemberTracker) Leave() error {
	// memberlist does not tell its delegates whether a node has left or failed.
	goodbye := append([]byte{goodbyeMessage}, gossipName(m.cfg.Node, m.cfg.Start)...)
	for _, peer := range m.All() {
		if peer.Alive && peer.Node != m.cfg.Node { // a peer that misses the message only logs a warning
			_ = m.list.SendToAddress(memberlist.Address{Addr: peer.gossipAddr, Name: gossipName(peer.Node, peer.Start)}, goodbye)
		}
	}
	if err := m.list.Leave(m.timeout); err != nil {
		return fmt.Errorf("cluster: leave gossip: %w", err)
	}
	return nil
}

// goodbyeMessage, followed by a gossip name, precedes that member's departure. Other messages are owner hints.
const goodbyeMessage = 0

func (m *MemberTracker) receive(message []byte) {
	if len(message) == 0 || message[0] != goodbyeMessage {
		m.cfg.Hints.merge(message)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if member, ok := m.known[string(message[1:])]; ok {
		member.leaving = true
		m.known[string(message[1:])] = member
	}
}

// Close stops gossip without notifying peers.
func (m *MemberTracker) Close() error {
	if err := m.list.Shutdown(); err != nil {
		return fmt.Errorf("cluster: stop gossip: %w", err)
	}
	return nil
}

func (m *MemberTracker) update(n *memberlist.Node, alive bool) {
	member, err := decodeMember(n)
	if err != nil {
		m.cfg.Log.Warn("ignoring peer with unsupported gossip metadata", "member", n.Name, "error", err)
		return
	}
	member.Alive = alive
	m.mu.Lock()
	before, met := m.known[n.Name]
	if !met && m.supersededLocked(member) {
		m.mu.Unlock()
		return // stale or replayed message from an earlier run
	}
	if alive && met && !before.Alive && m.cfg.OnUnverified != nil {
		member.Alive, member.unverified = false, true
	}
	member.since, member.leaving = before.since, before.leaving && !alive
	if !met || before.Alive != member.Alive {
		member.since = time.Now()
	}
	m.known[n.Name], m.current = member, nil
	for name, other := range m.known {
		if other.Node == member.Node && other.Start < member.Start && !other.Alive {
			delete(m.known, name)
		}
	}
	m.mu.Unlock()
	if member.unverified {
		m.cfg.OnUnverified()
		return
	}
	m.notify(before.Alive, member)
}

func (m *MemberTracker) notify(wasAlive bool, member Member) {
	if wasAlive != member.Alive && member.Node != m.cfg.Node {
		m.mu.Lock()
		restarted := m.supersededLocked(member)
		m.mu.Unlock()
		log := m.cfg.Log.With("peer", member.Node, "start", member.Start, "address", member.PeerAddr)
		switch {
		case member.Alive:
			log.Info("peer up")
		case restarted: // the peer restarted faster than its failure was detected
			log.Debug("earlier run of peer expired")
		case member.leaving:
			log.Info("peer left")
		default:
			log.Warn("peer down")
		}
	}
	m.cfg.Changed()
}

// supersededLocked reports whether the member's node has since restarted on the same directory.
func (m *MemberTracker) supersededLocked(member Member) bool {
	for _, other := range m.known {
		if other.Node == member.Node && other.Directory == member.Directory && other.Start > member.Start {
			return true
		}
	}
	return false
}

// Unverified returns the dead members that gossip reports alive again. They count as dead until
// MarkVerified is called, because gossip packets can be replayed.
func (m *MemberTracker) Unverified() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Member
	for _, member := range m.known {
		if member.unverified {
			all = append(all, member)
		}
	}
	return all
}

// MarkVerified marks a member as alive after it has responded to a ping. It does nothing if gossip
// has declared the member dead again in the meantime.
func (m *MemberTracker) MarkVerified(member Member) {
	name := gossipName(member.Node, member.Start)
	m.mu.Lock()
	now, ok := m.known[name]
	if !ok || !now.unverified {
		m.mu.Unlock()
		return
	}
	now.unverified = false
	now.Alive = true
	now.since = time.Now()
	m.known[name], m.current = now, nil
	m.mu.Unlock()
	m.notify(false, now)
}

// NameConflict returns a live member with this node's name but a different directory and address.
func (m *MemberTracker) NameConflict() (Member, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.duplicate != (Member{}) {
		return m.duplicate, true
	}
	for _, member := range m.known {
		if member.Node == m.cfg.Node && member.Alive && member.Directory != m.meta.Directory && member.PeerAddr != m.meta.PeerAddr {
			return member, true
		}
	}
	return Member{}, false
}

// StartExpiry is how long a node must be down before its process is assumed to have exited.
const StartExpiry = 30 * time.Second

// StartEnded reports whether the process with the given start number is gone: its node has
// restarted, or has been down for StartExpiry.
func (m *MemberTracker) StartEnded(node placement.NodeID, directory replica.DirectoryID, start uint64, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	silentSince := m.started
	for _, member := range m.known {
		if member.Node != node || member.Directory != directory {
			continue
		}
		if member.Start > start {
			return true
		}
		if member.Start == start {
			if member.Alive {
				return false
			}
			silentSince = member.since
		}
	}
	return now.Sub(silentSince) >= StartExpiry
}
