package raftnet

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// localReplica identifies the replica that a Transport serves.
type localReplica struct {
	group wire.GroupID
	me    replica.ID
	id    raft.ServerID // me, as a Raft server ID
}

// LocalAddr implements raft.Transport.
func (i localReplica) LocalAddr() raft.ServerAddress { return i.me.Address() }

// EncodePeer returns the full replica ID, so that a stored vote distinguishes successive replicas
// on the same node.
func (i localReplica) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer returns the address of a replica that EncodePeer has written.
func (i localReplica) DecodePeer(data []byte) raft.ServerAddress { return raft.ServerAddress(data) }

// maxKnownReplicas limits the per-replica maps of a Transport.
const maxKnownReplicas = 64

// replicaIDCache caches parsed replica IDs.
type replicaIDCache struct {
	mu    sync.Mutex // guards the following field
	known map[raft.ServerID]replica.ID
}

func (p *replicaIDCache) parse(id raft.ServerID) (replica.ID, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, ok := p.known[id]; ok {
		return r, nil
	}
	r, err := replica.Parse(id)
	if err != nil {
		return replica.ID{}, err
	}
	if len(p.known) == maxKnownReplicas {
		clear(p.known)
	}
	if p.known == nil {
		p.known = make(map[raft.ServerID]replica.ID)
	}
	p.known[id] = r
	return r, nil
}
