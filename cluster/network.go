package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/cluster/gossip"
)

// DefaultGossipPort is the default UDP and TCP port for gossip.
const DefaultGossipPort = 7946

// Default and minimum of Network.GracePeriod.
const (
	DefaultGracePeriod = 10 * time.Minute
	minGracePeriod     = time.Second
)

// maxBootstrapExpect is a sanity limit.
const maxBootstrapExpect = 255

// Network configures peer discovery and connections.
type Network struct {
	// Join lists gossip addresses or DNS names of other nodes. A new node with a non-empty list
	// never forms a cluster on its own.
	Join []string
	// BootstrapExpect is the number of nodes that form a new cluster together. With 0, a node that
	// has Join addresses only joins an existing cluster. It is ignored once the node has a cluster.
	BootstrapExpect int
	// WaitForName makes a new node wait while its name is in use instead of failing with
	// ErrNameTaken.
	WaitForName bool
	// Zone is the node's failure domain. Replicas are spread across zones.
	Zone string
	// GracePeriod is how long a node must be down before its replicas move to other nodes. The
	// control leader's value applies. The default is DefaultGracePeriod.
	GracePeriod time.Duration

	// PeerAddr is the advertised address of the peer listener.
	Internal string
	// GossipBind is the host:port to listen on for gossip. GossipAdvertise is the advertised host
	// or host:port and defaults to GossipBind. If GossipKeys is nil, gossip is not encrypted.
	GossipBind      string
	GossipAdvertise string
	GossipKeys      *gossip.Keys
	// GossipTransport carries gossip; see ListenGossip. The default is memberlist's transport,
	// which does not limit the memory that unauthenticated clients can consume.
	GossipTransport memberlist.Transport

	// Dial opens an authenticated connection to a peer listener.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Handle is called once by Open to register the handler for connections from peers. The handler
	// takes ownership of the connection and does not block.
	Handle func(func(net.Conn))

	// resolver overrides net.DefaultResolver in tests.
	resolver gossip.Resolver
}

// withDefaults validates n and fills in defaults.
func (n Network) withDefaults() (*Network, error) {
	var errs []error
	if n.Dial == nil || n.Handle == nil || n.Internal == "" {
		errs = append(errs, errors.New("cluster: configuration: a network needs PeerAddr, Dial and Handle"))
	}
	if n.BootstrapExpect < 0 || n.BootstrapExpect > maxBootstrapExpect {
		errs = append(errs, fmt.Errorf("cluster: configuration: expects %d nodes: want 0 to %d", n.BootstrapExpect, maxBootstrapExpect))
	}
	if n.GracePeriod == 0 {
		n.GracePeriod = DefaultGracePeriod
	}
	if n.GracePeriod < minGracePeriod {
		errs = append(errs, fmt.Errorf("cluster: configuration: grace period %v: want at least %v", n.GracePeriod, minGracePeriod))
	}
	errs = append(errs, gossip.Meta{Zone: n.Zone, PeerAddr: n.Internal}.Validate())
	if n.resolver == nil {
		n.resolver = net.DefaultResolver
	}
	return &n, errors.Join(errs...)
}

// formsAlone reports whether a new node immediately forms a single-node cluster.
func (n *Network) formsAlone() bool {
	return n == nil || len(n.Join) == 0 && n.BootstrapExpect <= 1
}
