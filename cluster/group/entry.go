package group

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/placement"
)

// entryVersion is the format version of log entries. A replica stops at an entry with a higher
// version, because skipping it would let replicas diverge.
const entryVersion = 1

type entryKind byte

const (
	// entryOpen marks the first entry of a new owner. Its log index becomes the ownership epoch.
	entryOpen entryKind = 1
	// entryBatches carries batches of the shard's objects.
	entryBatches entryKind = 2
	// entrySplit ends the current epoch and moves half of the shard's objects to a new shard.
	entrySplit entryKind = 3
)

// entry is a command in a shard's log. It is encoded as a version byte, a kind byte and the
// proposer's term. An entry of kind entryBatches continues with the epoch, the sequence number and
// the batches, and one of kind entrySplit with the new shard. Numbers are unsigned varints.
type entry struct {
	kind    entryKind
	term    uint64
	epoch   uint64
	seq     uint64 // starts at 1 in each epoch
	batches [][]byte
	child   placement.ShardID
}

// entryOverhead is the maximum size of an entry's header.
const entryOverhead = 2 + 4*binary.MaxVarintLen64

// batchOverhead is the maximum size of a batch's length prefix.
const batchOverhead = binary.MaxVarintLen32

func appendOpen(dst []byte, term uint64) []byte {
	dst = append(dst, entryVersion, byte(entryOpen))
	return binary.AppendUvarint(dst, term)
}

func appendSplit(dst []byte, term uint64, child placement.ShardID) []byte {
	dst = append(dst, entryVersion, byte(entrySplit))
	return binary.AppendUvarint(binary.AppendUvarint(dst, term), uint64(child))
}

func isSplit(l *raft.Log) bool {
	return l.Type == raft.LogCommand && len(l.Data) > 1 && entryKind(l.Data[1]) == entrySplit
}

// appendBatchesHeader encodes the header of an entry of kind entryBatches. The caller must then
// append the given number of batches with field.AppendBytes.
func appendBatchesHeader(dst []byte, term, epoch, n uint64, count int) []byte {
	dst = append(dst, entryVersion, byte(entryBatches))
	dst = binary.AppendUvarint(dst, term)
	dst = binary.AppendUvarint(dst, epoch)
	dst = binary.AppendUvarint(dst, n)
	return binary.AppendUvarint(dst, uint64(count))
}

// decodeEntry decodes an entry. The batches in the result share memory with the input.
func decodeEntry(data []byte) (entry, error) {
	if len(data) < 2 {
		return entry{}, fmt.Errorf("cluster: decode entry of %d bytes: %w", len(data), codec.ErrCorrupt)
	}
	if data[0] != entryVersion {
		return entry{}, fmt.Errorf("cluster: decode entry of version %d: %w", data[0], codec.ErrUnknownVersion)
	}
	e := entry{kind: entryKind(data[1])}
	r := field.NewReader(data[2:])
	switch e.kind {
	case entryOpen:
		e.term = r.Uvarint()
	case entryBatches:
		e.term = r.Uvarint()
		e.epoch = r.Uvarint()
		e.seq = r.Uvarint()
		e.batches = readBatches(&r)
	case entrySplit:
		e.term = r.Uvarint()
		child := r.Uvarint()
		if e.child = placement.ShardID(child); child == 0 || child >= placement.MaxShards {
			r.Fail()
		}
	default:
		return entry{}, fmt.Errorf("cluster: decode entry of kind %d: %w", e.kind, codec.ErrUnknownVersion)
	}
	if !r.Done() {
		return entry{}, fmt.Errorf("cluster: decode entry of kind %d: %w", e.kind, codec.ErrCorrupt)
	}
	return e, nil
}

func readBatches(r *field.Reader) [][]byte {
	count := r.Uvarint()
	// Each batch takes at least one byte. Check the count before allocating.
	if count > uint64(r.Len()) {
		r.Fail()
		return nil
	}
	batches := make([][]byte, 0, count)
	for range count {
		batches = append(batches, r.Bytes(field.NoLimit))
	}
	return batches
}
