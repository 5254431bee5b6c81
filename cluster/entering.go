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
			changed: n.membersChanged, silent: n.silent, calls: n.calls, events: &n.cfg.Events,
			log: n.cfg.Log, faults: n.cfg.faults,
		})
		if err != nil {
			return err
		}
	}
	founds := n.cfg.Network.alone() && n.dir.Identity().Joining == ""
	if n.dir.Identity().ClusterID == "" && !founds {
		a, err := n.find(ctx)
		if err != nil {
			return err
		}
		founds = a.form
		if !founds {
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
	watched, stop := n.peers.watchKnown(ctx)
	cfg := control.Config{
		Dir: n.dir, FS: n.cfg.FS, Store: n.cfg.Control, Me: me, Transport: transport, Timeout: timeout, Founds: founds,
		Shards: n.cfg.New.Shards, FeatureLevel: n.cfg.FeatureLevel, Changed: n.tableChanged,
		Log: n.cfg.Log, Fatal: n.cfg.Fatal,
	}
	if n.peers != nil {
		cfg.Zone = n.cfg.Network.Zone
		cfg.Met = n.peers.met
		cfg.Missing = n.peers.missing
	}
	n.control, err = control.Open(watched, cfg)
	if unknown := stop(); err != nil && unknown != nil {
		return unknown
	}
	if err == nil && n.peers == nil {
		err = n.control.RaiseAlone(n.Name(), n.cfg.FeatureLevel)
	}
	return err
}

// bootstrap waits until the node may form a cluster or is accepted by one. It records an acceptance
// in the data directory.
func (n *Node) find(ctx context.Context) (admission, error) {
	p, err := openPromises(n.dir, n.cfg.faults)
	if err != nil {
		return admission{}, err
	}
	b := &bootstrapper{
		dir: n.dir, network: n.cfg.Network, promises: p, all: n.peers.members.All, call: n.peers.call,
		wake: make(chan struct{}, 1), level: n.cfg.FeatureLevel, trouble: n.peers.seeds.Why, namesake: n.peers.members.Namesake,
		answers: n.peers.answers, log: n.cfg.Log,
	}
	n.calls.bootstrap.Store(b)
	a, err := b.run(ctx)
	if err != nil || a.form {
		return a, err
	}
	return a, n.dir.SetJoining(a.clusterID, a.control)
}

// announceCluster deletes the fulfilled promise and gossips the cluster ID, which must be durable.
func (n *Node) introduce() error {
	if b := n.calls.bootstrap.Load(); b != nil {
		if err := b.promises.keep(); err != nil {
			return err
		}
	}
	if n.peers == nil {
		return nil
	}
	n.peers.members.SetCluster(n.table.ClusterID)
	return nil
}

func (n *Node) membersChanged() {
	if b := n.calls.bootstrap.Load(); b != nil {
		b.changed()
	}
	if d := n.duties.Load(); d != nil {
		d.steward.Wake()
	}
	n.owners.news.tellAll()
}

func (n *Node) tableChanged() {
	if d := n.duties.Load(); d != nil {
		d.hosting.changed()
		d.steward.Wake()
	}
}
