package local

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/census"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/wire"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
)

// Config says what runs.
type Config struct {
	Command []string // that runs a node, as far as its flags
	Upgrade []string // the same of another version; nil if there is none
	Flags   []string // more flags for every node
	Env     []string // more variables in its environment
	Nodes   int
	Shards  int
	Dir     string // data, logs and secrets of all nodes; exists
	// Troubles says that Command runs nodes that follow TroublesVariable, ConditionsVariable and ProxyVariable.
	Troubles bool
	// Network joins the nodes, if this machine can make its weather. nil: loopback.
	Network *wire.Network
}

// Cluster is several processes that form a cluster. One goroutine may break it while others ask
// for Doors and Census.
type Cluster struct {
	cfg    Config
	subnet netip.Addr // on a Network the nodes have the addresses after it, on loopback all have this one
	token  string     // of operators
	census *census.Census
	grown  int // nodes that have ever been there
	turn   int // whose it was last to be any node

	mu    sync.Mutex // guards the following field
	nodes []*node
}

// Names of the files that all nodes share.
const (
	keyFile   = "cluster.key"
	tokenFile = "admin.token"
)

// Start starts the nodes. They have not formed a cluster yet: see Whole.
func Start(cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg, token: secret()}
	c.census = census.New(c.operators)
	err := errors.Join(
		os.WriteFile(filepath.Join(cfg.Dir, keyFile), []byte(secret()), 0o600),
		os.WriteFile(filepath.Join(cfg.Dir, tokenFile), []byte(c.token), 0o600),
	)
	if err != nil {
		return nil, err
	}
	if c.subnet, err = subnet(cfg.Network); err != nil {
		return nil, err
	}
	for range cfg.Nodes {
		if _, err := c.add(); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	for _, n := range c.all() {
		if err := n.start(); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

func secret() string {
	const size = 32
	bytes := make([]byte, size)
	rand.Read(bytes) // never fails
	return base64.StdEncoding.EncodeToString(bytes)
}

// subnet returns the first address of a network: the host that clients are on.
func subnet(network *wire.Network) (netip.Addr, error) {
	if network != nil {
		// 198.18.0.0/15 is set aside for tests of networks (RFC 2544): no machine that somebody wants to reach has it.
		clients := netip.AddrFrom4([4]byte{198, 18, 77, 1})
		return clients, network.JoinSelf(clients)
	}
	if runtime.GOOS != "linux" {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1}), nil // the only one that macOS has
	}
	const most = 254
	// Loopback has room for many clusters: at random, so that two do not meet.
	pick := func() byte {
		n, err := rand.Int(rand.Reader, big.NewInt(most))
		if err != nil {
			panic(err) // never fails
		}
		return byte(n.Int64() + 1)
	}
	return netip.AddrFrom4([4]byte{127, pick(), pick(), 1}), nil
}

// all returns the nodes that there are now. Nobody may change the slice.
func (c *Cluster) all() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes
}

// change puts other nodes in the place of those that there are.
func (c *Cluster) change(to func(nodes []*node) []*node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = to(slices.Clone(c.nodes))
}

// add makes a node that does not run yet.
func (c *Cluster) add() (*node, error) {
	c.grown++
	name := fmt.Sprintf("node-%d", c.grown)
	n := &node{name: name, address: c.freeAddress(), port: lowestPort + c.grown*portsOfNode}
	n.dir, n.command = filepath.Join(c.cfg.Dir, name), c.cfg.Command
	n.conditions.Links = make(map[string]wire.Link)
	n.env = append([]string{TroublesVariable + "=" + n.troubles(), ConditionsVariable + "=" + n.conditionsFile()}, c.cfg.Env...)
	if c.cfg.Network == nil {
		n.env = append(n.env, ProxyVariable+"="+n.at(gossipPort))
	}
	n.operator = adminclient.New(n.at(operatorsPort), c.token)
	n.args = append(n.args,
		"--name", name, "--data", filepath.Join(n.dir, "data"), "--cluster-key-file", filepath.Join(c.cfg.Dir, keyFile),
		"--admin-token-file", filepath.Join(c.cfg.Dir, tokenFile), "--http", n.at(clientsPort), "--admin", n.at(operatorsPort),
		"--peer-addr", n.at(internalPort), "--gossip", n.at(gossipPort),
		"--bootstrap-expect", fmt.Sprint(c.cfg.Nodes), "--shards", fmt.Sprint(c.cfg.Shards))
	n.args = append(n.args, c.cfg.Flags...)
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return nil, err
	}
	if c.cfg.Network != nil {
		host, err := c.cfg.Network.Join(n.address)
		if err != nil {
			return nil, err
		}
		n.host = host
	}
	c.change(func(nodes []*node) []*node { return append(nodes, n) })
	c.introduce()
	return n, nil
}

// freeAddress returns the address for a new node. That of a node which has left is used again, as those of pods are.
func (c *Cluster) freeAddress() netip.Addr {
	if c.cfg.Network == nil {
		return c.subnet
	}
	address := c.subnet.Next()
	for slices.ContainsFunc(c.all(), func(n *node) bool { return n.address == address }) {
		address = address.Next()
	}
	return address
}

// introduce tells every node where to look for the others when it starts next.
func (c *Cluster) introduce() {
	var seeds []string
	for _, n := range c.all() {
		seeds = append(seeds, n.at(gossipPort))
	}
	for _, n := range c.all() {
		n.join = []string{"--join", strings.Join(seeds, ",")}
	}
}

// String implements fmt.Stringer: it says what is tested.
func (c *Cluster) String() string {
	return fmt.Sprintf("%d processes of %s", c.cfg.Nodes, filepath.Base(c.cfg.Command[0]))
}

// Doors returns the doors of all nodes, also of those that do not run.
func (c *Cluster) Doors() (doors []workload.Door) {
	for _, n := range c.all() {
		doors = append(doors, workload.Door{Node: n.name, URL: "http://" + n.at(clientsPort)})
	}
	return doors
}

// operators returns where the nodes answer operators that run. They may be frozen.
func (c *Cluster) operators() (clients []*adminclient.Client) {
	for _, n := range c.all() {
		if n.runs() {
			clients = append(clients, n.operator)
		}
	}
	return clients
}

// Census returns whom to ask how the cluster is.
func (c *Cluster) Census() *census.Census { return c.census }

// Whole waits until every node runs, every shard has its owner, and all replicas are in place.
func (c *Cluster) Whole(ctx context.Context) error {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for _, n := range c.all() {
			n.wait(waiting)
		}
		stop() // nothing will come if all have ended
	}()
	if err := c.census.Whole(waiting, len(c.all())); err != nil {
		return fmt.Errorf("%w; %s", err, c.dead())
	}
	return nil
}

// settlePause is between two looks at a log.
const settlePause = 250 * time.Millisecond

// dead says which nodes have ended without being told to.
func (c *Cluster) dead() string {
	var ended []string
	for _, n := range c.all() {
		if !n.runs() {
			ended = append(ended, n.name+" has ended: "+n.lastWords())
		}
	}
	if len(ended) == 0 {
		return "all nodes run"
	}
	return strings.Join(ended, "; ")
}

// measureTimeout is how long a node's metrics may take.
const measureTimeout = 5 * time.Second

// Measure keeps the metrics of all nodes that answer, under the name of the moment.
func (c *Cluster) Measure(ctx context.Context, moment string) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	//nolint:errcheck // it returns none
	plan.AtOnce(c.all(), func(n *node) error { n.measure(ctx, moment); return nil })
}

// Close ends all nodes, politely and then not, and their network.
func (c *Cluster) Close() error {
	err := plan.AtOnce(c.all(), (*node).remove)
	if c.cfg.Network != nil {
		c.cfg.Network.Close()
	}
	return err
}

// named returns the node with a name.
func (c *Cluster) named(name string) *node {
	for _, n := range c.all() {
		if n.name == name {
			return n
		}
	}
	return nil
}
