package raftlog

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// recordVersion is the format version of a stored log entry.
const recordVersion = 1

// recordOverhead is the maximum size of a record's header.
const recordOverhead = 2 + 4*binary.MaxVarintLen64

// appendRecord encodes a log entry as a version byte, a type byte, three varints (term, append time
// in Unix nanoseconds or 0, extensions length), the extensions and the data. The index is in the
// key.
func appendRecord(dst []byte, l *raft.Log) []byte {
	dst = append(dst, recordVersion, byte(l.Type))
	dst = binary.AppendUvarint(dst, l.Term)
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	dst = binary.AppendUvarint(dst, uint64(at))
	dst = binary.AppendUvarint(dst, uint64(len(l.Extensions)))
	dst = append(dst, l.Extensions...)
	return append(dst, l.Data...)
}

// decodeRecord decodes a record into l. The byte slices in l share memory with the input.
func decodeRecord(data []byte, index uint64, l *raft.Log) error {
	if len(data) < 2 {
		return fmt.Errorf("cluster: decode log record %d: %w", index, codec.ErrCorrupt)
	}
	if data[0] != recordVersion {
		return fmt.Errorf("cluster: decode log record %d of version %d: %w", index, data[0], codec.ErrUnknownVersion)
	}
	if data[1] > byte(raft.LogConfiguration) {
		return fmt.Errorf("cluster: decode log record %d of type %d: %w", index, data[1], codec.ErrUnknownVersion)
	}
	r := field.NewReader(data[2:])
	term := r.Uvarint()
	at := r.Uvarint()
	extensions := r.Bytes(field.NoLimit)
	if r.Failed() {
		return fmt.Errorf("cluster: decode log record %d: %w", index, codec.ErrCorrupt)
	}
	*l = raft.Log{Index: index, Term: term, Type: raft.LogType(data[1])}
	if at != 0 {
		l.AppendedAt = time.Unix(0, int64(at))
	}
	if len(extensions) > 0 {
		l.Extensions = extensions
	}
	if r.Len() > 0 {
		l.Data = r.Rest(field.NoLimit)
	}
	return nil
}
