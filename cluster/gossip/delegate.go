package gossip

import (
	"fmt"

	"github.com/hashicorp/memberlist"
)

func memberOf(n *memberlist.Node) (Member, error) {
	node, start, err := parseGossipName(n.Name)
	if err != nil {
		return Member{}, err
	}
	meta, err := decodeMemberMeta(n.Meta)
	if err != nil {
		return Member{}, err
	}
	return Member{
		Node: node, Start: start, Zone: meta.Zone, Internal: meta.Internal, Cluster: meta.Cluster,
		Directory: meta.Directory, gossip: n.Address(),
	}, nil
}

// eventDelegate receives memberlist's events about all members, including this node.
type memberEvents Members

// NotifyJoin implements memberlist.EventDelegate.
func (e *memberEvents) NotifyJoin(n *memberlist.Node) { (*Members)(e).note(n, true) }

// NotifyUpdate implements memberlist.EventDelegate.
func (e *memberEvents) NotifyUpdate(n *memberlist.Node) { (*Members)(e).note(n, true) }

// NotifyLeave implements memberlist.EventDelegate: the node left, or is dead.
func (e *memberEvents) NotifyLeave(n *memberlist.Node) { (*Members)(e).note(n, false) }

// NotifyConflict implements memberlist.ConflictDelegate: two members have the same name and start
// number. memberlist keeps the first.
func (e *memberEvents) NotifyConflict(existing, other *memberlist.Node) {
	member, err := memberOf(other)
	if err != nil || existing.Name != gossipName(e.cfg.Node, e.cfg.Start) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if member.Directory != e.meta.Directory && member.Internal != e.meta.Internal {
		e.twin = member
	}
}

// clusterFilter prevents two clusters from merging by accident.
type memberFilter Members

// NotifyAlive implements memberlist.AliveDelegate.
func (f *memberFilter) NotifyAlive(n *memberlist.Node) error { return f.admit(n) }

// NotifyMerge implements memberlist.MergeDelegate.
func (f *memberFilter) NotifyMerge(peers []*memberlist.Node) error {
	for _, n := range peers {
		if err := f.admit(n); err != nil {
			return err
		}
	}
	return nil
}

// admit rejects members of another cluster. An empty cluster ID matches any, so that new nodes can
// discover a cluster.
func (f *memberFilter) admit(n *memberlist.Node) error {
	member, err := memberOf(n)
	if err != nil {
		return err
	}
	f.mu.Lock()
	mine := f.meta.Cluster
	f.mu.Unlock()
	if mine != "" && member.Cluster != "" && mine != member.Cluster {
		return fmt.Errorf("cluster: member %s belongs to cluster %s, this one to %s", n.Name, member.Cluster, mine)
	}
	return nil
}

// dataDelegate supplies this node's metadata to memberlist and exchanges owner hints.
type memberDelegate Members

// NodeMeta implements memberlist.Delegate.
func (d *memberDelegate) NodeMeta(limit int) []byte {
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
func (d *memberDelegate) NotifyMsg(message []byte) { d.cfg.Hints.merge(message) }

// GetBroadcasts implements memberlist.Delegate.
func (d *memberDelegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.cfg.Hints.broadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d *memberDelegate) LocalState(bool) []byte { return d.cfg.Hints.all() }

// MergeRemoteState implements memberlist.Delegate.
func (d *memberDelegate) MergeRemoteState(state []byte, _ bool) { d.cfg.Hints.merge(state) }
