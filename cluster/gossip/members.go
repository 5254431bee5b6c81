package gossip

import (
	"fmt"
	"io"
	"log/slog"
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

// Member is a node as gossip sees it. Gossip suggests: nothing is decided by it.
type Member struct {
	Node     placement.NodeID
	Start    uint64
	Zone     string
	Internal string // address of the node's internal port
	Alive    bool
	Cluster  string // "" while it belongs to none
	// Directory is its data directory. Another one counts starts from 1 again.
	Directory replica.DirectoryID

	gossip    string    // where it gossips
	since     time.Time // it has been alive, or not
	returning bool      // gossip says that it is alive again, but it has not answered yet
}

// before reports whether of two members of one name this one is the node. One that
// belongs to no cluster yet does not take the place of one that does: somebody may
// have given it a name that is taken.
func (m Member) before(other Member) bool {
	switch {
	case m.Alive != other.Alive:
		return m.Alive
	case (m.Cluster == "") != (other.Cluster == ""):
		return m.Cluster != ""
	default:
		return m.Start > other.Start
	}
}

// Config is what members needs.
type Config struct {
	Node      placement.NodeID
	Start     uint64
	Meta      Meta
	Bind      string // host:port for gossip, UDP and TCP; unused with transport
	Advertise string // host or host:port that others reach; "" = as bound
	Keys      *Keys  // nil = gossip is not encrypted
	Transport memberlist.Transport
	Changed   func() // somebody came, left or says something else of himself; must not block
	Doubted   func() // see returning; must not block. nil: a node that is said to be back is believed to be
	Hints     *Hints
	Log       *slog.Logger
	// pace is how many times as slow as usual the library goes about, for clusters
	// in virtual time in which days pass. 0: as usual.
	Pace int
}

// Members is this node's part in gossip: who is there, at which address, and
// hints about who owns what.
type Members struct {
	// Fixed after New.
	list  *memberlist.Memberlist
	cfg   Config
	self  string // address at which others reach this member
	began time.Time
	// timeout of leaving and updates: gossipTimeout, or more in slow gossip.
	timeout time.Duration

	mu    sync.Mutex // guards the following fields
	meta  Meta
	known map[string]Member // by gossip name; those that are dead stay until a later start of the node is seen
	twin  Member            // another node that has this very gossip name; the zero value: none
}

// gossipTimeout bounds leaving and updates: how long to wait for a message to get about.
const gossipTimeout = 2 * time.Second

// maxGossipPace bounds how slow gossip gets: who joins or leaves waits for it.
const maxGossipPace = 50

// New begins to gossip. Nobody is known until join.
func New(cfg Config) (*Members, error) {
	m := &Members{cfg: cfg, timeout: gossipTimeout, meta: cfg.Meta, began: time.Now(), known: make(map[string]Member)}
	conf := memberlist.DefaultLANConfig()
	conf.Name = gossipName(cfg.Node, cfg.Start)
	conf.Transport = cfg.Transport
	if cfg.Keys != nil {
		conf.Keyring = cfg.Keys.ring
	}
	conf.Delegate = (*memberDelegate)(m)
	conf.Events = (*memberEvents)(m)
	conf.Conflict = (*memberEvents)(m)
	conf.Alive = (*memberFilter)(m)
	conf.Merge = (*memberFilter)(m)
	conf.LogOutput = io.Discard // its lines repeat, as text, what the events tell
	conf.GossipToTheDeadTime = 10 * time.Second
	if cfg.Pace > 1 {
		m.timeout = slower(m.timeout, min(cfg.Pace, maxGossipPace))
		conf.GossipInterval = slower(conf.GossipInterval, min(cfg.Pace, maxGossipPace))
		conf.PushPullInterval = slower(conf.PushPullInterval, cfg.Pace)
		conf.ProbeInterval, conf.ProbeTimeout = slower(conf.ProbeInterval, cfg.Pace), slower(conf.ProbeTimeout, cfg.Pace)
	}
	if err := setAddresses(conf, cfg); err != nil {
		return nil, err
	}
	var err error
	if m.list, err = memberlist.Create(conf); err != nil {
		return nil, fmt.Errorf("cluster: start gossip on %s: %w", cfg.Bind, err)
	}
	// Read before anybody can change it: the library returns its own node without a lock.
	m.self = m.list.LocalNode().Address()
	return m, nil
}

// Self returns the address at which others reach this member.
func (m *Members) Self() string { return m.self }

// Paced returns a pause, which is longer in slow gossip.
func (m *Members) Paced(pause time.Duration) time.Duration { return slower(pause, m.cfg.Pace) }

// slower returns a time that is so many times as long.
func slower(d time.Duration, pace int) time.Duration { return d * time.Duration(max(1, pace)) }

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
	if err != nil { // a host alone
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

// join tells those at the addresses about this node and learns what they know.
// It succeeds if one of them answered.
func (m *Members) join(addresses []string) (int, error) {
	n, err := m.list.Join(addresses)
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// SetCluster makes known to which cluster this node belongs now. It waits a while for the others.
func (m *Members) SetCluster(id string) {
	m.mu.Lock()
	m.meta.Cluster = id
	m.mu.Unlock()
	// The only error is that it has not been told often enough by then, as where ten nodes join thirty others at once. It goes
	// on being told.
	_ = m.list.UpdateNode(m.timeout)
}

// All returns every node once, with its highest start that is alive, in ascending order of names.
func (m *Members) All() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	newest := make(map[placement.NodeID]Member, len(m.known))
	for _, member := range m.known {
		// A node that lost its disk counts its starts from 1 again.
		if now, ok := newest[member.Node]; !ok || member.before(now) {
			newest[member.Node] = member
		}
	}
	all := make([]Member, 0, len(newest))
	for _, member := range newest {
		all = append(all, member)
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(string(a.Node), string(b.Node)) })
	return all
}

// Address returns the internal address of a node's newest start.
func (m *Members) Address(node placement.NodeID) (string, bool) {
	for _, member := range m.All() {
		if member.Node == node {
			return member.Internal, true
		}
	}
	return "", false
}

// Others returns the addresses at which living members other than this node gossip,
// sorted, and as many as are worth remembering.
func (m *Members) Others() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var addresses []string
	for _, member := range m.known {
		if member.Alive && member.Node != m.cfg.Node {
			addresses = append(addresses, member.gossip)
		}
	}
	slices.Sort(addresses)
	return addresses[:min(len(addresses), maxRemembered)]
}

// Living reports whether a member with that directory is alive.
func (m *Members) Living(directory replica.DirectoryID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, member := range m.known {
		if member.Alive && member.Directory == directory {
			return true
		}
	}
	return false
}

// Leave tells the others that this node goes, so that they need not find out.
func (m *Members) Leave() error {
	if err := m.list.Leave(m.timeout); err != nil {
		return fmt.Errorf("cluster: leave gossip: %w", err)
	}
	return nil
}

// Close stops gossiping, without a word unless leave came before.
func (m *Members) Close() error {
	if err := m.list.Shutdown(); err != nil {
		return fmt.Errorf("cluster: stop gossip: %w", err)
	}
	return nil
}

// note takes what gossip says of a node.
func (m *Members) note(n *memberlist.Node, alive bool) {
	member, err := memberOf(n)
	if err != nil {
		m.cfg.Log.Warn("a member says something that this version does not know", "member", n.Name, "error", err)
		return
	}
	member.Alive = alive
	m.mu.Lock()
	before, met := m.known[n.Name]
	if !met && m.supersededLocked(member) {
		m.mu.Unlock()
		return // it was said before that later start, and sent again
	}
	if alive && met && !before.Alive && m.cfg.Doubted != nil {
		member.Alive, member.returning = false, true
	}
	member.since = before.since
	if !met || before.Alive != member.Alive {
		member.since = time.Now()
	}
	m.known[n.Name] = member
	for name, other := range m.known {
		if other.Node == member.Node && other.Start < member.Start && !other.Alive {
			delete(m.known, name)
		}
	}
	m.mu.Unlock()
	if member.returning {
		m.cfg.Doubted()
		return
	}
	m.tell(before.Alive, member)
}

// tell passes on what has changed.
func (m *Members) tell(before bool, member Member) {
	if before != member.Alive && member.Node != m.cfg.Node {
		m.cfg.Log.Info("a node comes or goes", "peer", member.Node, "alive", member.Alive, "start", member.Start, "address", member.Internal)
	}
	m.cfg.Changed()
}

// supersededLocked reports whether a later start of the same directory is known.
func (m *Members) supersededLocked(member Member) bool {
	for _, other := range m.known {
		if other.Node == member.Node && other.Directory == member.Directory && other.Start > member.Start {
			return true
		}
	}
	return false
}

// Returning returns those who were held for dead, are said to be alive, and have not
// answered yet.
func (m *Members) Returning() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Member
	for _, member := range m.known {
		if member.returning {
			all = append(all, member)
		}
	}
	return all
}

// Believe holds a member for alive that has answered, unless it has gone since.
func (m *Members) Believe(member Member) {
	name := gossipName(member.Node, member.Start)
	m.mu.Lock()
	now, ok := m.known[name]
	if !ok || !now.returning {
		m.mu.Unlock()
		return
	}
	now.returning = false
	now.Alive = true
	now.since = time.Now()
	m.known[name] = now
	m.mu.Unlock()
	m.tell(false, now)
}

// Namesake returns a living member that has this node's name and neither its
// directory nor its address.
func (m *Members) Namesake() (Member, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.twin != (Member{}) {
		return m.twin, true
	}
	for _, member := range m.known {
		if member.Node == m.cfg.Node && member.Alive && member.Directory != m.meta.Directory && member.Internal != m.meta.Internal {
			return member, true
		}
	}
	return Member{}, false
}

// StartSilence is how long a node must be silent before its start is taken to have ended.
const StartSilence = 30 * time.Second

// StartOver reports whether gossip knows a later start of that data directory, or
// has missed this one for StartSilence.
func (m *Members) StartOver(node placement.NodeID, directory replica.DirectoryID, start uint64, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	silentSince := m.began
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
	return now.Sub(silentSince) >= StartSilence
}
