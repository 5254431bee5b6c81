package host

import (
	"encoding/binary"

	"github.com/holdfast-dev/holdfast/actor"
)

// hibernatedSet counts, for metrics, the objects that were evicted with open sockets during the
// current ownership epoch. It keys them by eight bytes of their ID to save memory. The zero value
// is empty. It is guarded by activationTable.mu.
type hibernatedSet struct {
	shards map[uint32]map[uint64]struct{}
}

func (s *hibernatedSet) add(shard uint32, object actor.ID) {
	if s.shards == nil {
		s.shards = make(map[uint32]map[uint64]struct{})
	}
	if s.shards[shard] == nil {
		s.shards[shard] = make(map[uint64]struct{})
	}
	s.shards[shard][hibernatedKey(object)] = struct{}{}
}

func (s *hibernatedSet) remove(shard uint32, object actor.ID) {
	delete(s.shards[shard], hibernatedKey(object))
}

func (s *hibernatedSet) forget(shard uint32) { delete(s.shards, shard) }

func (s *hibernatedSet) count() (n int) {
	for _, objects := range s.shards {
		n += len(objects)
	}
	return n
}

func hibernatedKey(object actor.ID) uint64 { return binary.BigEndian.Uint64(object[8:]) }
