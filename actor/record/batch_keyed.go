package record

import (
	"encoding/binary"
	"fmt"
)

// IdempotencyOp says what a batch records under a request key. The numbers are part of
// the disk format.
type IdempotencyOp uint8

// What a batch records under a request key.
const (
	IdempotencyStarted   IdempotencyOp = 1 // the call has begun, and has no answer yet: Fingerprint
	IdempotencyCompleted IdempotencyOp = 2 // its answer is Answer: Fingerprint
	IdempotencyExpired   IdempotencyOp = 3 // the record goes, if it expires at Expires
)

// ClientID stands for the client that uses a request key, where an object counts what each of
// its clients has. The zero value is no client in particular.
type ClientID [16]byte

// Fingerprint tells a request from another one with the same key: SHA-256 of its
// method, its path with the query, and its body.
type Fingerprint [32]byte

// IdempotencyTotals counts the records of an object.
type IdempotencyTotals struct {
	Keys  uint64
	Bytes uint64 // of keys and records
}

// IdempotencyChange is a change of what an object keeps for a call with a key.
type IdempotencyChange struct {
	Op          IdempotencyOp
	Key         string
	Expires     int64 // milliseconds, by the owner's clock when it made the batch
	Client      ClientID
	Fingerprint Fingerprint
	Response    []byte
}

// minKeyedBytes is the least size of a change.
const minKeyedBytes = 1 + 2 + 1

func keyedChangeBytes(c *IdempotencyChange) int {
	return 1 + len(c.Key) + len(c.Client) + len(c.Fingerprint) + len(c.Response) + 4*binary.MaxVarintLen64
}

// appendKeyed leaves the clients out for version 1 of a batch.
func appendKeyed(dst []byte, changes []IdempotencyChange, clients bool) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(changes)))
	for i := range changes {
		c := &changes[i]
		unknown := c.Op < IdempotencyStarted || c.Op > IdempotencyExpired
		if c.Key == "" || unknown || (c.Op == IdempotencyCompleted && len(c.Response) == 0) || len(c.Response) > MaxBlobBytes {
			panic(fmt.Sprintf("actor: batch with op %d on the request key %q, answer of %d bytes", c.Op, c.Key, len(c.Response)))
		}
		dst = AppendText(append(dst, byte(c.Op)), bounded(c.Key))
		dst = binary.AppendVarint(dst, c.Expires)
		if c.Op == IdempotencyExpired {
			continue
		}
		if clients {
			dst = append(dst, c.Client[:]...)
		}
		dst = append(dst, c.Fingerprint[:]...)
		if c.Op == IdempotencyCompleted {
			dst = binary.AppendUvarint(dst, uint64(len(c.Response)))
			dst = append(dst, c.Response...)
		}
	}
	return dst
}

func (b *Batch) decodeKeyed(r *Reader, clients bool) {
	n := r.Count(minKeyedBytes)
	if n == 0 {
		r.Fail()
	}
	for range n {
		c := IdempotencyChange{Op: IdempotencyOp(r.Byte()), Key: r.Text(MaxTextBytes), Expires: r.Varint()}
		switch c.Op {
		case IdempotencyStarted, IdempotencyCompleted:
			if clients {
				copy(c.Client[:], r.Fixed(len(c.Client)))
			}
			copy(c.Fingerprint[:], r.Fixed(len(c.Fingerprint)))
		case IdempotencyExpired:
		default:
			r.Fail()
		}
		if c.Op == IdempotencyCompleted {
			if c.Response = r.Bytes(MaxBlobBytes); len(c.Response) == 0 {
				r.Fail()
			}
		}
		if c.Key == "" {
			r.Fail()
		}
		if r.bad {
			return
		}
		b.Idempotency = append(b.Idempotency, c)
	}
}
