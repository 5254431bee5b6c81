package holdfast

import (
	"context"
	"net"
	"net/http"
	"strconv"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// clusterNetwork says in cluster's words how the node reaches its peers. link
// must be serving when cluster.Open is called.
func clusterNetwork(cfg *ClusterConfig, peerLink *link.Link, address net.Addr, members memberlist.Transport,
	keys *gossip.Keys,
) (*cluster.Network, error) {
	internal, gossip := address.String(), ""
	if tcp, ok := address.(*net.TCPAddr); ok {
		var err error
		if gossip, err = advertisedHost(cfg.AdvertiseHost, tcp); err != nil {
			return nil, err
		}
		internal = net.JoinHostPort(gossip, strconv.Itoa(tcp.Port))
	}
	return &cluster.Network{
		Join:            cfg.Join,
		BootstrapExpect: cfg.BootstrapExpect,
		WaitForName:     cfg.WaitForName,
		Zone:            cfg.Zone,
		GracePeriod:     cfg.GracePeriod,
		Internal:        internal,
		GossipBind:      cfg.GossipAddr,
		GossipAdvertise: gossip,
		GossipKeys:      keys,
		GossipTransport: members,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return peerLink.Dial(ctx, address, link.UseRaft)
		},
		Handle: func(take func(net.Conn)) { peerLink.Handle(link.UseRaft, take) },
	}, nil
}

// advertisedHost returns the host at which peers reach this node: what the
// operator says, else the listener's, else the machine's first private one.
func advertisedHost(advertise string, listening *net.TCPAddr) (string, error) {
	switch {
	case advertise != "":
		return advertise, nil
	case !listening.IP.IsUnspecified():
		return listening.IP.String(), nil
	}
	private, err := sockaddr.GetPrivateIP()
	if err != nil {
		return "", wrong("Cluster.AdvertiseHost", "is not set, and the machine's addresses cannot be read: %w", err)
	}
	if private == "" {
		return "", wrong("Cluster.AdvertiseHost",
			"is not set, the internal port listens on all addresses, and none of the machine's is private: say which one other nodes can reach")
	}
	return private, nil
}

// gossipKeys are derived of the cluster's key, and follow it. They have to be made before
// a link follows the key.
func (c *ClusterConfig) gossipKeys() (*gossip.Keys, error) {
	if c.Key == nil {
		return nil, nil
	}
	keys, err := gossip.NewKeys(c.Key.GossipKeys())
	if err != nil {
		return nil, wrong("Cluster.Key", "cannot be used for gossip: %w", err)
	}
	c.Key.OnGossipKeys(keys.Replace)
	return keys, nil
}

// others is the rest of the cluster as this node's runtime sees it. The runtime asks it nothing
// before the first shard has an owner, and by then the router is there.
type others struct{ node *Node }

// Dispatch implements record.Router.
func (o others) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return o.node.router.Dispatch(w, r, target, socket)
}

// Message implements record.Router.
func (o others) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	return o.node.router.Message(ctx, object, socket, number, m)
}

// SocketClosed implements record.Router.
func (o others) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	o.node.router.SocketClosed(object, socket, info, cause)
}

// GatewayOver implements record.Network.
func (o others) GatewayOver(start uint64) bool {
	return o.node.cluster.StartOver(record.StartOf(start))
}
