package gossip

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/placement"
)

const hintVersion = 1

// A hint is broadcast to about hintRetransmit × log(nodes) peers. The periodic state exchange
// reaches the rest.
const hintRetransmit = 3

// OwnerHint names the last known owner of a shard. It may be stale.
type OwnerHint struct {
	Shard     placement.ShardID
	Node      placement.NodeID
	Ownership uint64 // ownership epoch; higher is newer
}

// OwnerHintCache caches the newest hint for each shard. Hints spread through gossip and in responses.
type OwnerHintCache struct {
	queue    memberlist.TransmitLimitedQueue
	onChange func(placement.ShardID)

	mu      sync.Mutex // guards byShard
	byShard map[placement.ShardID]OwnerHint
}

// NewHints returns an empty cache. The nodes callback returns the cluster size. The onChange
// callback is called when a shard's hint changes and must not block.
func NewHints(nodes func() int, onChange func(placement.ShardID)) *OwnerHintCache {
	return &OwnerHintCache{
		queue:    memberlist.TransmitLimitedQueue{NumNodes: nodes, RetransmitMult: hintRetransmit},
		onChange: onChange,
		byShard:  make(map[placement.ShardID]OwnerHint),
	}
}

// Owner returns the newest hint of a shard.
func (h *OwnerHintCache) Owner(shard placement.ShardID) (OwnerHint, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	hint, ok := h.byShard[shard]
	return hint, ok
}

// Learn stores hint if it is newer than the cached one, and reports whether it was.
func (h *OwnerHintCache) Learn(hint OwnerHint) bool {
	h.mu.Lock()
	now, ok := h.byShard[hint.Shard]
	fresh := !ok || now.Ownership < hint.Ownership
	if fresh {
		h.byShard[hint.Shard] = hint
	}
	h.mu.Unlock()
	if fresh {
		h.onChange(hint.Shard)
	}
	return fresh
}

// Announce stores and broadcasts a hint for a shard that this node owns.
func (h *OwnerHintCache) Announce(hint OwnerHint) {
	if h.Learn(hint) {
		h.queue.QueueBroadcast(hintBroadcast{shard: hint.Shard, message: appendHints(nil, []OwnerHint{hint})})
	}
}

func (h *OwnerHintCache) broadcasts(overhead, limit int) [][]byte {
	return h.queue.GetBroadcasts(overhead, limit)
}

func (h *OwnerHintCache) all() []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	return appendHints(nil, slices.Collect(maps.Values(h.byShard)))
}

// merge stores hints received through gossip. Hints are optional, so malformed ones are dropped.
func (h *OwnerHintCache) merge(message []byte) {
	list, err := decodeHints(message)
	if err != nil {
		return
	}
	for _, hint := range list {
		h.Learn(hint)
	}
}

// appendHints encodes a version byte, the count, and each hint's shard, epoch and length-prefixed
// node name.
func appendHints(dst []byte, list []OwnerHint) []byte {
	dst = append(dst, hintVersion)
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, hint := range list {
		dst = binary.AppendUvarint(dst, uint64(hint.Shard))
		dst = binary.AppendUvarint(dst, hint.Ownership)
		dst = field.AppendBytes(dst, []byte(hint.Node))
	}
	return dst
}

var errHints = errors.New("cluster: malformed or unsupported owner hints")

func decodeHints(data []byte) ([]OwnerHint, error) {
	if len(data) == 0 || data[0] != hintVersion {
		return nil, errHints
	}
	r := field.NewReader(data[1:])
	count := r.Uvarint()
	if count > placement.MaxShards {
		return nil, errHints
	}
	list := make([]OwnerHint, 0, count)
	for range count {
		shard := r.Uvarint()
		ownership := r.Uvarint()
		node := string(r.Bytes(field.NoLimit))
		if shard >= placement.MaxShards || ownership == 0 || replica.ValidateName(node) != nil {
			return nil, errHints
		}
		list = append(list, OwnerHint{Shard: placement.ShardID(shard), Ownership: ownership, Node: placement.NodeID(node)})
	}
	if !r.Done() {
		return nil, errHints
	}
	return list, nil
}

// hintBroadcast is a queued hint. A newer hint for the same shard replaces it.
type hintBroadcast struct {
	shard   placement.ShardID
	message []byte
}

// Invalidates implements memberlist.Broadcast.
func (b hintBroadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(hintBroadcast)
	return ok && o.shard == b.shard
}

// Message implements memberlist.Broadcast.
func (b hintBroadcast) Message() []byte { return b.message }

// Finished implements memberlist.Broadcast.
func (b hintBroadcast) Finished() {}
