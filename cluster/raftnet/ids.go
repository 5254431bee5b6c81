package raftnet

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// identity is who a replica is, and how the library writes that.
type identity struct {
	group wire.GroupID
	me    replica.ID
	id    raft.ServerID // me, as the library writes it
}

// LocalAddr implements raft.Transport.
func (i identity) LocalAddr() raft.ServerAddress { return i.me.Address() }

// EncodePeer returns the whole replica ID, so that the record of a vote names the
// replica that got it, and not another one on the same node.
func (i identity) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer returns the address of a replica that EncodePeer has written.
func (i identity) DecodePeer(data []byte) raft.ServerAddress { return raft.ServerAddress(data) }

// maxKnownReplicas bounds the replicas of which a port remembers something.
const maxKnownReplicas = 64

// parsedIDs parses the IDs of replicas, each once.
type parsedIDs struct {
	mu    sync.Mutex // guards the following field
	known map[raft.ServerID]replica.ID
}

func (p *parsedIDs) parse(id raft.ServerID) (replica.ID, error) {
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
