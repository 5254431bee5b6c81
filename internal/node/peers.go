package node

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport/forward"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/peers"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// peerNetwork holds the clients and servers through which a clustered node talks to its peers.
type peerNetwork struct {
	link   *link.Connector
	gossip memberlist.Transport // nil if Extras.Gossip is set
	dialer *link.Dialer         // set once the cluster is open

	// Set by open.
	forwardClient *forward.Client // sends requests to the owners of objects
	forwardServer *forward.Server // serves requests forwarded by peers
	rpc           *peers.AdminRPC // administrative RPCs
	objects       *peers.ObjectAdminRouter
}

// open starts accepting forwarded requests and socket links.
func (p *peerNetwork) open(host *host.Host, sockets *relay.Relay, owners ownerResolver, server forward.ServerConfig) {
	p.link.Handle(link.ProtocolSockets, sockets.Accept)
	p.forwardClient = forward.NewClient(p.dial(link.ProtocolRequests), server.Budget)
	p.forwardServer = forward.NewServer(server)
	p.link.Handle(link.ProtocolRequests, p.forwardServer.Accept)
	p.rpc = peers.NewRPC(p.dial(link.ProtocolAdmin), server.Log)
	p.objects = peers.NewObjectAdminRouter(p.rpc, host, owners)
}

// dial returns a function that connects to a peer by name. On a standalone node p is nil and the
// function always fails.
func (p *peerNetwork) dial(use link.Protocol) func(ctx context.Context, node string) (net.Conn, error) {
	return func(ctx context.Context, node string) (net.Conn, error) {
		if p == nil {
			return nil, errors.New("the node is not part of a cluster")
		}
		return p.dialer.Dial(ctx, node, use)
	}
}

// peerDirectory implements link.PeerDirectory with gossip.
type peerDirectory struct{ *cluster.Node }

// Alive implements link.PeerDirectory.
func (d peerDirectory) Alive() (names []string) {
	for _, m := range d.Peers() {
		names = append(names, string(m.Node))
	}
	return names
}

// publicURL returns the URL at which backends reach this node's public listener, or "" if there is
// none.
func publicURL(cfg *PeerConfig, scheme string, public net.Listener) string {
	if cfg.AdvertiseURL != "" {
		return cfg.AdvertiseURL
	}
	return listenerURL(cfg, scheme, public)
}

// listenerURL returns the URL of a listener. It returns "" if l is nil, or on a standalone node,
// which advertises no address.
func listenerURL(cfg *PeerConfig, scheme string, l net.Listener) string {
	tcp, ok := addressOf(l).(*net.TCPAddr)
	if !ok || cfg == nil {
		return ""
	}
	host := tcp.IP.String()
	if tcp.IP.IsUnspecified() {
		var err error
		if host, err = advertisedHost(cfg.AdvertiseHost, tcp); err != nil {
			return ""
		}
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(tcp.Port))
}

// finishRequests stops accepting requests from peers and waits for those in flight.
func (p *peerNetwork) finishRequests(ctx context.Context) error {
	if p.forwardServer == nil {
		return nil
	}
	p.link.Handle(link.ProtocolRequests, nil)
	err := errors.Join(p.forwardServer.Shutdown(ctx), p.rpc.Shutdown(ctx))
	p.forwardClient.Close()
	return err
}

func (p *peerNetwork) close() error {
	if p.dialer != nil {
		p.dialer.Close()
	}
	var err error
	if p.gossip != nil {
		err = p.gossip.Shutdown() // needed if cluster.Open failed or never ran
	}
	return errors.Join(err, p.link.Close())
}

// clusterNetwork builds the network configuration for cluster.Open. peerLink must already be
// serving.
func clusterNetwork(cfg *Config, peerLink *link.Connector, address net.Addr, members memberlist.Transport,
	keys *cluster.GossipKeys,
) (*cluster.Network, error) {
	internal, gossip := address.String(), ""
	if tcp, ok := address.(*net.TCPAddr); ok {
		var err error
		if gossip, err = advertisedHost(cfg.Peers.AdvertiseHost, tcp); err != nil {
			return nil, err
		}
		internal = net.JoinHostPort(gossip, strconv.Itoa(tcp.Port))
	}
	network := *cfg.Cluster.Network
	network.PeerAddr, network.GossipAdvertise, network.GossipKeys, network.GossipTransport = internal, gossip, keys, members
	network.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		return peerLink.Dial(ctx, address, link.ProtocolRaft)
	}
	network.Handle = func(accept func(net.Conn)) { peerLink.Handle(link.ProtocolRaft, accept) }
	return &network, nil
}

// advertisedHost returns the host at which peers reach this node. In order of preference, that is
// the configured host, the listener's IP, or the machine's first private IP.
func advertisedHost(advertise string, listening *net.TCPAddr) (string, error) {
	switch {
	case advertise != "":
		return advertise, nil
	case !listening.IP.IsUnspecified():
		return listening.IP.String(), nil
	}
	private, err := sockaddr.GetPrivateIP()
	if err != nil {
		return "", configError("Cluster.AdvertiseHost", "is not set, and listing the machine's addresses failed: %w", err)
	}
	if private == "" {
		return "", configError("Cluster.AdvertiseHost",
			"is not set, the peer listener is bound to all interfaces, and none has a private IP: set it to a host that peers can reach")
	}
	return private, nil
}

// gossipKeys derives the gossip keys from the cluster key and updates them on key rotation. It must
// be called before a link starts watching the key.
func (c *PeerConfig) gossipKeys() (*cluster.GossipKeys, error) {
	if c.ClusterKey == nil {
		return nil, nil
	}
	keys, err := cluster.NewGossipKeys(c.ClusterKey.GossipKeys())
	if err != nil {
		return nil, configError("Cluster.Key", "cannot be used for gossip: %w", err)
	}
	c.ClusterKey.OnGossipKeys(keys.Replace)
	return keys, nil
}

// clusterMembers adapts cluster.Node to the membership view of package peers.
func clusterMembers(node *cluster.Node) peers.MembershipView {
	return peers.MembershipView{Node: node.Name(), Shards: node.Shards, Others: func() []peers.NodeIncarnation {
		var all []peers.NodeIncarnation
		for _, m := range node.Peers() {
			all = append(all, peers.NodeIncarnation{Node: string(m.Node), Directory: m.Directory.String(), Start: m.Start})
		}
		return all
	}, Absent: func() []string { return downNodes(node.Status().Nodes) }}
}

// downNodes returns the nodes that are down but not decommissioned.
func downNodes(nodes []cluster.NodeStatus) (names []string) {
	for _, node := range nodes {
		if !node.Alive && node.State != "left" {
			names = append(names, string(node.Node))
		}
	}
	return names
}
