package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// openControl opens the local replica of the control group, bootstrapping first if the node has no
// cluster.
func (n *Node) openControl(ctx context.Context) error {
	timeout := time.Duration(cmp.Or(n.dir.Identity().HeartbeatMS, n.cfg.New.HeartbeatTimeout.Milliseconds())) * time.Millisecond
	if n.cfg.Network != nil {
		var err error
		n.peers, err = openPeers(peersConfig{
			network: n.cfg.Network, dir: n.dir, start: n.start, hints: n.owners.hints, timeout: timeout, clock: n.cfg.Clock,
			changed: n.onMembersChanged, stalled: n.isStalled, rpc: n.rpc, events: &n.cfg.Events,
			log: n.cfg.Log, faults: n.cfg.faults,
		})
		if err != nil {
			return err
		}
	}
	bootstraps := n.cfg.Network.formsAlone() && n.dir.Identity().Joining == ""
	if n.dir.Identity().ClusterID == "" && !bootstraps {
		a, err := n.bootstrap(ctx)
		if err != nil {
			return err
		}
		bootstraps = a.form
		if !bootstraps {
			timeout = time.Duration(a.heartbeatMS) * time.Millisecond
			if err := n.peers.setTimeout(timeout); err != nil {
				return err
			}
		}
	}
	me := table.ControlReplica(n.dir)
	transport, err := n.peers.transport(wire.ControlGroup, me)
	if err != nil {
		return err
	}
	watched, stop := n.peers.watchMembership(ctx)
	cfg := control.Config{
		Dir: n.dir, FS: n.cfg.FS, Store: n.cfg.Control, Me: me, Transport: transport, Timeout: timeout, Bootstrap: bootstraps,
		Shards: n.cfg.New.Shards, FeatureLevel: n.cfg.FeatureLevel, Changed: n.onTableChanged,
		Log: n.cfg.Log, Fatal: n.cfg.Fatal,
	}
	if n.peers != nil {
		cfg.Zone = n.cfg.Network.Zone
		cfg.HasLivePeer = n.peers.hasLivePeer
		cfg.DescribeWait = n.peers.describeWait
	}
	n.control, err = control.Open(watched, cfg)
	if unknown := stop(); err != nil && unknown != nil {
		return unknown
	}
	if err == nil && n.peers == nil {
		err = n.control.RaiseLevelStandalone(n.Name(), n.cfg.FeatureLevel)
	}
	return err
}

// bootstrap waits until the node may form a cluster or is accepted by one. It records an acceptance
// in the data directory.
func (n *Node) bootstrap(ctx context.Context) (bootstrapResult, error) {
	p, err := openPromiseStore(n.dir, n.cfg.faults)
	if err != nil {
		return bootstrapResult{}, err
	}
	b := &bootstrapper{
		dir: n.dir, network: n.cfg.Network, promises: p, members: n.peers.members.All, call: n.peers.call,
		wake: make(chan struct{}, 1), level: n.cfg.FeatureLevel, joinError: n.peers.seeds.LastError, nameConflict: n.peers.members.NameConflict,
		ping: n.peers.ping, log: n.cfg.Log,
	}
	n.rpc.bootstrap.Store(b)
	a, err := b.run(ctx)
	if err != nil || a.form {
		return a, err
	}
	return a, n.dir.SetJoining(a.clusterID, a.control)
}

// announceCluster deletes the fulfilled promise and gossips the cluster ID, which must be durable.
func (n *Node) announceCluster() error {
	if b := n.rpc.bootstrap.Load(); b != nil {
		if err := b.promises.remove(); err != nil {
			return err
		}
	}
	if n.peers == nil {
		return nil
	}
	n.peers.members.SetCluster(n.table.ClusterID)
	return nil
}

func (n *Node) onMembersChanged() {
	if b := n.rpc.bootstrap.Load(); b != nil {
		b.notify()
	}
	if d := n.controllers.Load(); d != nil {
		d.rebalancer.Wake()
	}
	n.owners.notifier.notifyAll()
}

func (n *Node) onTableChanged() {
	if d := n.controllers.Load(); d != nil {
		d.replicas.notify()
		d.rebalancer.Wake()
	}
}
