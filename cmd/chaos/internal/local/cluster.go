package local

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/monitor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/netfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

// Config describes a local cluster.
type Config struct {
	Command []string // command that runs a node, without flags
	Upgrade []string // command that the upgrade fault switches the nodes to; optional
	Flags   []string // additional flags
	Env     []string // additional environment variables
	Auth    string   // value of --auth, unless Flags has one; default none
	Nodes   int
	Shards  int
	Dir     string // existing directory for data, logs and secrets
	// Instrumented means that the nodes honor DiskModeVariable, ConditionsVariable and
	// ProxyVariable.
	Instrumented bool
	// Network connects the nodes. If it is nil, they use loopback.
	Network *netfault.Network
}

// Cluster is a cluster of local processes. One goroutine may inject faults while others call
// Endpoints and Monitor.
type Cluster struct {
	cfg     Config
	subnet  netip.Addr // base address: all nodes share it on loopback; on a Network they get the addresses after it
	token   string     // admin token
	monitor *monitor.Monitor
	created int // nodes created so far
	turn    int // incremented for each fault, so that successive faults hit different nodes

	mu    sync.Mutex // guards the following field
	nodes []*node
}

// Names of the files that all nodes share.
const (
	keyFile   = "cluster.key"
	tokenFile = "admin.token"
)

// Start starts the nodes. Use WaitHealthy to wait until they have formed a cluster.
func Start(cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg, token: rand.Text()}
	c.monitor = monitor.New(c.adminClients)
	err := errors.Join(
		localnode.EnsureKey(filepath.Join(cfg.Dir, keyFile)),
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

// subnet returns the first address of the network. The clients connect from this address.
func subnet(network *netfault.Network) (netip.Addr, error) {
	if network != nil {
		// 198.18.0.0/15 is reserved for network testing (RFC 2544).
		clients := netip.AddrFrom4([4]byte{198, 18, 77, 1})
		return clients, network.JoinSelf(clients)
	}
	return localnode.Loopback(), nil
}

// all returns the current nodes. The slice must not be modified.
func (c *Cluster) all() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes
}

// updateNodes replaces the list of nodes with a modified copy.
func (c *Cluster) updateNodes(to func(nodes []*node) []*node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = to(slices.Clone(c.nodes))
}

// add creates a node without starting it.
func (c *Cluster) add() (*node, error) {
	c.created++
	name := fmt.Sprintf("node-%d", c.created)
	n := &node{name: name, address: c.freeAddress(), port: lowestPort + c.created*portsOfNode}
	n.dir, n.command = filepath.Join(c.cfg.Dir, name), c.cfg.Command
	n.conditions.Links = make(map[string]netfault.LinkImpairments)
	n.env = append([]string{
		DiskModeVariable + "=" + n.diskModeFile(), ConditionsVariable + "=" + n.conditionsFile(),
		"HOLDFAST_AUTH=" + cmp.Or(c.cfg.Auth, "none"), // addresses in a network namespace are not loopback addresses
	}, c.cfg.Env...)
	if c.cfg.Network == nil {
		n.env = append(n.env, ProxyVariable+"="+n.hostPort(gossipPort))
	}
	n.admin = adminclient.New(n.hostPort(adminPort), c.token)
	member := localnode.Member{
		Name: name, Data: filepath.Join(n.dir, "data"), KeyFile: filepath.Join(c.cfg.Dir, keyFile),
		HTTP: n.hostPort(httpPort), Admin: n.hostPort(adminPort), Peer: n.hostPort(peerPort), Gossip: n.hostPort(gossipPort),
	}
	n.args = append(member.Flags(), "--admin-token-file", filepath.Join(c.cfg.Dir, tokenFile),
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
	c.updateNodes(func(nodes []*node) []*node { return append(nodes, n) })
	c.updateJoinFlags()
	return n, nil
}

// freeAddress returns the address for a new node. Like Kubernetes, it reuses the addresses of
// removed nodes.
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

// updateJoinFlags sets the --join flag for each node's next start.
func (c *Cluster) updateJoinFlags() {
	var seeds []string
	for _, n := range c.all() {
		seeds = append(seeds, n.hostPort(gossipPort))
	}
	for _, n := range c.all() {
		n.join = []string{"--join", strings.Join(seeds, ",")}
	}
}

// String describes the cluster for the report.
func (c *Cluster) String() string {
	return fmt.Sprintf("%d processes of %s", c.cfg.Nodes, filepath.Base(c.cfg.Command[0]))
}

// Endpoints returns the public listeners of all nodes, including stopped ones.
func (c *Cluster) Endpoints() (endpoints []workload.Endpoint) {
	for _, n := range c.all() {
		endpoints = append(endpoints, workload.Endpoint{Node: n.name, URL: "http://" + n.hostPort(httpPort)})
	}
	return endpoints
}

// adminClients returns a client for each node whose process exists, even if it is frozen.
func (c *Cluster) adminClients() (clients []*adminclient.Client) {
	for _, n := range c.all() {
		if n.running() {
			clients = append(clients, n.admin)
		}
	}
	return clients
}

// Monitor returns the cluster's monitor.
func (c *Cluster) Monitor() *monitor.Monitor { return c.monitor }

// WaitHealthy waits until every node runs and every shard has an owner and all its replicas.
func (c *Cluster) WaitHealthy(ctx context.Context) error {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for _, n := range c.all() {
			n.wait(waiting)
		}
		stop() // all nodes have exited
	}()
	if err := c.monitor.WaitHealthy(waiting, len(c.all())); err != nil {
		return fmt.Errorf("%w; %s", err, c.describeExited())
	}
	return nil
}

const logPollInterval = 250 * time.Millisecond

func (c *Cluster) describeExited() string {
	var ended []string
	for _, n := range c.all() {
		if !n.running() {
			ended = append(ended, n.name+" exited: "+n.logTail())
		}
	}
	if len(ended) == 0 {
		return "all nodes are running"
	}
	return strings.Join(ended, "; ")
}

const metricsTimeout = 5 * time.Second

// SaveMetrics saves the metrics of each responding node as LABEL.metrics in its directory.
func (c *Cluster) SaveMetrics(ctx context.Context, label string) {
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	//nolint:errcheck // always nil
	plan.Parallel(c.all(), func(n *node) error { n.saveMetrics(ctx, label); return nil })
}

// Close stops all nodes and the network. It kills nodes that do not stop in time.
func (c *Cluster) Close() error {
	err := plan.Parallel(c.all(), (*node).remove)
	if c.cfg.Network != nil {
		c.cfg.Network.Close()
	}
	return err
}

func (c *Cluster) named(name string) *node {
	for _, n := range c.all() {
		if n.name == name {
			return n
		}
	}
	return nil
}

// applyDelay is how long replicas may differ after the last write.
const applyDelay = 10 * time.Second

// replicaChecksByObject maps an object ID to the check results of its database's replicas.
type replicaChecksByObject map[string][]inspect.IntegrityCheckResult

// CheckDatabases asks each node to check its SQL databases, and compares the replicas. Clients must
// not write during the check.
func (c *Cluster) CheckDatabases(ctx context.Context) ([]workload.Anomaly, error) {
	first, err := c.checkReplicas(ctx)
	if err != nil || len(first.anomalies(first)) == 0 {
		return nil, err
	}
	retry.Sleep(ctx, applyDelay)
	second, err := c.checkReplicas(ctx)
	return second.anomalies(first), err
}

func (c *Cluster) checkReplicas(ctx context.Context) (replicaChecksByObject, error) {
	all := make(replicaChecksByObject)
	for _, node := range c.adminClients() {
		if err := node.CheckDatabases(ctx, func(db inspect.IntegrityCheckResult) { all[db.ID] = append(all[db.ID], db) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// anomalies reports the databases that are corrupt or whose replicas differ. An alarm may still be
// writing to a database, so a difference counts only if the earlier check had the same results.
func (c replicaChecksByObject) anomalies(earlier replicaChecksByObject) (found []workload.Anomaly) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		first := c[id][0]
		for _, replica := range c[id] {
			text := replica.Problem
			if text == "" && replica.SHA256 != first.SHA256 && slices.Equal(c[id], earlier[id]) {
				text = fmt.Sprintf("checksum %s differs from another replica's %s", replica.SHA256, first.SHA256)
			}
			if text != "" {
				found = append(found, workload.Anomaly{Object: first.Class + "/" + first.Name, Text: "SQL database replica: " + text})
			}
		}
	}
	return found
}
