package gossip

import (
	"fmt"

	"github.com/hashicorp/memberlist"
)

func decodeMember(n *memberlist.Node) (Member, error) {
	node, start, err := parseGossipName(n.Name)
	if err != nil {
		return Member{}, err
	}
	meta, err := decodeMemberMeta(n.Meta)
	if err != nil {
		return Member{}, err
	}
	return Member{
		Node: node, Start: start, Zone: meta.Zone, PeerAddr: meta.PeerAddr, Cluster: meta.Cluster, Epoch: meta.Epoch,
		Directory: meta.Directory, gossipAddr: n.Address(),
	}, nil
}

// eventDelegate receives memberlist's events about all members, including this node.
type eventDelegate MemberTracker

// NotifyJoin implements memberlist.EventDelegate.
func (e *eventDelegate) NotifyJoin(n *memberlist.Node) { (*MemberTracker)(e).update(n, true) }

// NotifyUpdate implements memberlist.EventDelegate.
func (e *eventDelegate) NotifyUpdate(n *memberlist.Node) { (*MemberTracker)(e).update(n, true) }

// NotifyLeave implements memberlist.EventDelegate: the node left, or is dead.
func (e *eventDelegate) NotifyLeave(n *memberlist.Node) { (*MemberTracker)(e).update(n, false) }

// NotifyConflict implements memberlist.ConflictDelegate: two members have the same name and start
// number. memberlist keeps the first.
func (e *eventDelegate) NotifyConflict(existing, other *memberlist.Node) {
	member, err := decodeMember(other)
	if err != nil || existing.Name != gossipName(e.cfg.Node, e.cfg.Start) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if member.Directory != e.meta.Directory && member.PeerAddr != e.meta.PeerAddr {
		e.duplicate = member
	}
}

// foreignClusterFilter prevents two clusters from merging by accident.
type foreignClusterFilter MemberTracker

// NotifyAlive implements memberlist.AliveDelegate.
func (f *foreignClusterFilter) NotifyAlive(n *memberlist.Node) error {
	member, err := f.admit(n)
	if err != nil {
		return err
	}
	return f.admitEpoch(member)
}

// NotifyMerge implements memberlist.MergeDelegate. It leaves epochs to NotifyAlive, because a new
// node may remember members from before a recovery.
func (f *foreignClusterFilter) NotifyMerge(peers []*memberlist.Node) error {
	for _, n := range peers {
		if _, err := f.admit(n); err != nil {
			return err
		}
	}
	return nil
}

// admit rejects members of another cluster. An empty cluster ID matches any, so that new nodes can
// discover a cluster.
func (f *foreignClusterFilter) admit(n *memberlist.Node) (Member, error) {
	member, err := decodeMember(n)
	if err != nil {
		return member, err
	}
	f.mu.Lock()
	mine := f.meta.Cluster
	f.mu.Unlock()
	if mine != "" && member.Cluster != "" && mine != member.Cluster {
		return member, fmt.Errorf("cluster: member %s belongs to cluster %s, this one to %s; a cluster that was restored from a backup "+
			"accepts the old cluster's nodes only with empty data directories", n.Name, member.Cluster, mine)
	}
	return member, nil
}

// metaAndHintDelegate supplies this node's metadata to memberlist and exchanges owner hints.
type metaAndHintDelegate MemberTracker

// NodeMeta implements memberlist.Delegate.
func (d *metaAndHintDelegate) NodeMeta(limit int) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	meta := d.meta.append(nil)
	if len(meta) > limit {
		d.cfg.Log.Error("gossip metadata too large", "bytes", len(meta), "limit", limit)
		return nil
	}
	return meta
}

// NotifyMsg implements memberlist.Delegate.
func (d *metaAndHintDelegate) NotifyMsg(message []byte) { (*MemberTracker)(d).receive(message) }

// GetBroadcasts implements memberlist.Delegate.
func (d *metaAndHintDelegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.cfg.Hints.broadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d *metaAndHintDelegate) LocalState(bool) []byte { return d.cfg.Hints.all() }

// MergeRemoteState implements memberlist.Delegate.
func (d *metaAndHintDelegate) MergeRemoteState(state []byte, _ bool) { d.cfg.Hints.merge(state) }
