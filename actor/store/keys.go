package store

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
)

// Key layout. Every key starts with a prefix (2 bytes): the shard that its object had when the cluster
// was created. A split therefore moves no keys, and shards with a common ancestor share a prefix; see
// coverage.go. Integers are big endian and times have their sign bit flipped, so keys sort
// numerically. After the prefix:
//
//	'a' object (32)                               alarm
//	'b' object (32) number (4)                    page
//	'c' object (32) client (16)                   a client's idempotency totals
//	'd' due (8) object (32)                       alarms by due time
//	'e' expires (8) object (32) key               idempotency keys by expiry
//	'h' object (32) number (4)                    page checksum
//	'i' object (32)                               idempotency totals
//	'i' object (32) key                           idempotency record
//	'k' object (32) key                           value
//	'm' object (32) job key                       job
//	'n' object (32)                               job totals
//	'o' object (32)                               object record
//	'p' shard (2)                                 log position
//	'q' object (32)                               gateway positions in the outbox
//	'q' object (32) number (8)                    outbox part
//	's' object (32) socket (16) part (1)          socket
//	't' object (32) key                           staged write
//	'u' job kind (1) due (8) object (32) rest     jobs by kind and due time
//	'x' object (32)                               quarantine state
//	'z' object (32)                               damage mark
const (
	kindAlarm       byte = 'a'
	kindClient      byte = 'c'
	kindDue         byte = 'd'
	kindExpiry      byte = 'e'
	kindIdempotency byte = 'i'
	kindKey         byte = 'k'
	kindJob         byte = 'm'
	kindJobTotals   byte = 'n'
	kindJobDue      byte = 'u'
	kindObject      byte = 'o'
	kindPosition    byte = 'p'
	kindOutbox      byte = 'q'
	kindPage        byte = 'b'
	kindSocket      byte = 's'
	kindStaged      byte = 't'
	kindQuarantine  byte = 'x'
	kindChecksum    byte = 'h'
	kindDamage      byte = 'z'
)

// A socket is stored under several keys, so that a message rewrites only the sequence number and
// not the attachment or the session. The partNumber key exists if and only if the socket is open.
const (
	partRecord        byte = 0
	partNumber        byte = 1
	partAttachment    byte = 2
	partSession       byte = 3
	partIdentity      byte = 4
	partSubscriptions byte = 5
	partSuspected     byte = 6
	partEnd           byte = 7
)

const (
	prefixBytes    = 2
	kindKeyBytes   = prefixBytes + 1
	objectKeyBytes = kindKeyBytes + len(actor.ID{})
	dueKeyBytes    = kindKeyBytes + 8 + len(actor.ID{})
	socketKeyBytes = objectKeyBytes + len(actor.SocketID{}) + 1
	outboxKeyBytes = objectKeyBytes + 8
	pageKeyBytes   = objectKeyBytes + 4
)

func appendKindKey(dst []byte, prefix uint32, kind byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(prefix))
	return append(dst, kind)
}

func prefixSpan(prefix uint32) pebble.IterOptions {
	return pebble.IterOptions{
		LowerBound: appendKindKey(nil, prefix, 0)[:prefixBytes],
		UpperBound: appendKindKey(nil, prefix+1, 0)[:prefixBytes],
	}
}

func (s *Store) appendPositionKey(dst []byte, shard uint32) []byte {
	return binary.BigEndian.AppendUint16(appendKindKey(dst, s.prefixOfShard(shard), kindPosition), uint16(shard))
}

func appendObjectKey(dst []byte, prefix uint32, kind byte, id actor.ID) []byte {
	return append(appendKindKey(dst, prefix, kind), id[:]...)
}

func appendSocketKey(dst []byte, prefix uint32, id actor.ID, socket actor.SocketID, part byte) []byte {
	dst = appendObjectKey(dst, prefix, kindSocket, id)
	return append(append(dst, socket[:]...), part)
}

func appendOutboxKey(dst []byte, prefix uint32, id actor.ID, number uint64) []byte {
	return binary.BigEndian.AppendUint64(appendObjectKey(dst, prefix, kindOutbox, id), number)
}

func appendPageKey(dst []byte, prefix uint32, kind byte, id actor.ID, number uint32) []byte {
	return binary.BigEndian.AppendUint32(appendObjectKey(dst, prefix, kind, id), number)
}

func appendDueKey(dst []byte, prefix uint32, due int64, id actor.ID) []byte {
	dst = appendKindKey(dst, prefix, kindDue)
	dst = binary.BigEndian.AppendUint64(dst, uint64(due)^1<<63)
	return append(dst, id[:]...)
}

func splitDueKey(key []byte) (due int64, id actor.ID, ok bool) {
	if len(key) != dueKeyBytes {
		return 0, actor.ID{}, false
	}
	due = int64(binary.BigEndian.Uint64(key[kindKeyBytes:]) ^ 1<<63)
	return due, actor.ID(key[kindKeyBytes+8:]), true
}

// prefixEnd returns the smallest key above all keys that start with prefix. Such a key always
// exists, because the kind byte is never 0xff.
func prefixEnd(prefix []byte) []byte {
	after := append([]byte(nil), prefix...)
	for i := len(after) - 1; i >= 0; i-- {
		after[i]++
		if after[i] != 0 {
			return after[:i+1]
		}
	}
	return nil
}
