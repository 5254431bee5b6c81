package record

import (
	"encoding/binary"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/field"
)

// IdempotencyOp is an operation on an idempotency record.
type IdempotencyOp uint8

// The values are part of the disk format.
const (
	IdempotencyStarted   IdempotencyOp = 1 // the request has started but has no response yet
	IdempotencyCompleted IdempotencyOp = 2 // store Response
	IdempotencyExpired   IdempotencyOp = 3 // delete the record if its expiry equals Expires
)

// ResponseOmitted takes the place of a completed request's response if that is not stored.
const ResponseOmitted = "\x00"

// ClientID identifies a client for idempotency quotas. The zero value is an unknown client.
type ClientID [16]byte

// Fingerprint detects reuse of an idempotency key for a different request. It is the SHA-256 of the
// method, path, query, credentials and body.
type Fingerprint [32]byte

// IdempotencyTotals is the count and size of a set of idempotency records.
type IdempotencyTotals struct {
	Keys  uint64
	Bytes uint64 // including the keys
}

// IdempotencyChange updates or deletes one idempotency record.
type IdempotencyChange struct {
	Op          IdempotencyOp
	Key         string
	Expires     int64 // Unix milliseconds, by the owner's clock
	Client      ClientID
	Fingerprint Fingerprint
	Response    []byte
}

const minIdempotencyBytes = 1 + 2 + 1

func idempotencyChangeBytes(c *IdempotencyChange) int {
	return 1 + len(c.Key) + len(c.Client) + len(c.Fingerprint) + len(c.Response) + 4*binary.MaxVarintLen64
}

func appendIdempotency(dst []byte, changes []IdempotencyChange) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(changes)))
	for i := range changes {
		c := &changes[i]
		unknown := c.Op < IdempotencyStarted || c.Op > IdempotencyExpired
		if c.Key == "" || unknown || (c.Op == IdempotencyCompleted && len(c.Response) == 0) || len(c.Response) > MaxBlobBytes {
			panic(fmt.Sprintf("actor: batch with op %d on idempotency key %q, response of %d bytes", c.Op, c.Key, len(c.Response)))
		}
		dst = field.AppendText(append(dst, byte(c.Op)), mustFitText(c.Key))
		dst = binary.AppendVarint(dst, c.Expires)
		if c.Op == IdempotencyExpired {
			continue
		}
		dst = append(dst, c.Client[:]...)
		dst = append(dst, c.Fingerprint[:]...)
		if c.Op == IdempotencyCompleted {
			dst = binary.AppendUvarint(dst, uint64(len(c.Response)))
			dst = append(dst, c.Response...)
		}
	}
	return dst
}

func (b *Batch) decodeIdempotency(r *field.Reader) {
	n := r.Count(minIdempotencyBytes)
	if n == 0 {
		r.Fail()
	}
	for range n {
		c := IdempotencyChange{Op: IdempotencyOp(r.Byte()), Key: r.Text(MaxTextBytes), Expires: r.Varint()}
		switch c.Op {
		case IdempotencyStarted, IdempotencyCompleted:
			copy(c.Client[:], r.Fixed(len(c.Client)))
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
		if r.Failed() {
			return
		}
		b.Idempotency = append(b.Idempotency, c)
	}
}
