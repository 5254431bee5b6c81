package group

import (
	"encoding/binary"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/internal/field"
)

const fenceVersion = 1

// fence determines which entries may be applied. It holds the latest ownership epoch, that epoch's
// term, and the sequence number of the last entry applied in it. Replicas that have applied the
// same log index have the same fence. It is stored through StateMachine.Apply's header argument.
type fence struct {
	epoch uint64 // 0 before the first Open entry, and between a Split entry and the next Open entry
	term  uint64
	seq   uint64
}

// admit reports whether the entry at the given index and Raft term may be applied, and returns the
// resulting fence.
//
// Checking the term is not enough. Raft rejects proposals during a leadership transfer, but accepts
// new ones in the same term if the transfer fails. The sequence number reveals the missing entries.
func (f fence) admit(e entry, index, term uint64) (fence, bool) {
	if e.term != term {
		return f, false
	}
	if e.kind == entryOpen {
		return fence{epoch: index, term: term}, true
	}
	if e.kind == entrySplit {
		return fence{}, true
	}
	if f.epoch == 0 || e.epoch != f.epoch || e.seq != f.seq+1 {
		return f, false
	}
	f.seq = e.seq
	return f, true
}

// append adds the encoded fence to dst: a version byte and three varints.
func (f fence) append(dst []byte) []byte {
	dst = append(dst, fenceVersion)
	dst = binary.AppendUvarint(dst, f.epoch)
	dst = binary.AppendUvarint(dst, f.term)
	return binary.AppendUvarint(dst, f.seq)
}

// decodeFence decodes a state header. A new shard has an empty header.
func decodeFence(header []byte) (fence, error) {
	if len(header) == 0 {
		return fence{}, nil
	}
	if header[0] != fenceVersion {
		return fence{}, fmt.Errorf("cluster: decode header of version %d: %w", header[0], codec.ErrUnknownVersion)
	}
	r := field.NewReader(header[1:])
	f := fence{epoch: r.Uvarint(), term: r.Uvarint(), seq: r.Uvarint()}
	if !r.Done() {
		return fence{}, fmt.Errorf("cluster: decode header: %w", codec.ErrCorrupt)
	}
	return f, nil
}
