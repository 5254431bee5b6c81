package raftlog

import (
	"encoding/binary"

	"github.com/holdfast-dev/holdfast/placement"
)

// Kinds of keys of one replica, in key order.
const (
	keyLog            = 'l' // followed by the 8-byte index
	keySnapshot       = 'p'
	keyPendingInstall = 'r' // marks a received snapshot that is not yet restored
	keyStable         = 's' // followed by the raft.StableStore key
)

// replicaKeys is the key prefix of one replica.
type replicaKeys []byte

func keysOf(shard placement.ShardID, number uint64) replicaKeys {
	prefix := binary.BigEndian.AppendUint32([]byte{'g'}, uint32(shard))
	return binary.BigEndian.AppendUint64(prefix, number)
}

func replicaNumber(key []byte) uint64 { return binary.BigEndian.Uint64(key[5:]) }

// of returns the key, or key prefix, of the given kind.
func (k replicaKeys) of(kind byte) []byte {
	return append(append(make([]byte, 0, len(k)+9), k...), kind)
}

// entry returns the key of a log entry.
func (k replicaKeys) entry(index uint64) []byte {
	return binary.BigEndian.AppendUint64(k.of(keyLog), index)
}

// index reads the index out of the key of a log entry.
func (k replicaKeys) index(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(k)+1:]) }

// putEntry writes an entry's key to dst, which must be entryBytes long.
func (k replicaKeys) putEntry(dst []byte, index uint64) {
	n := copy(dst, k)
	dst[n] = keyLog
	binary.BigEndian.PutUint64(dst[n+1:], index)
}

// entryBytes returns the length of the key of a log entry.
func (k replicaKeys) entryBytes() int { return len(k) + 9 }

// stable returns the database key for a raft.StableStore key.
func (k replicaKeys) stable(name []byte) []byte { return append(k.of(keyStable), name...) }
