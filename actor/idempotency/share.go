package idempotency

import (
	"crypto/hmac"
	"crypto/sha256"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// Bounds of what an object keeps for calls with a key. Answers are never dropped
// before they expire, since a retry would run again: at a bound new keys are refused.
const (
	MaxKeys          = 10_000
	MaxBytes         = 64 << 20  // of all records of an object; checked before a call, so its own may exceed it
	MaxResponseBytes = 64 << 10  // body of an answer that is kept
	MaxHeaderBytes   = 16 << 10  // and its header
	MaxChangeBytes   = 128 << 10 // at least what a change takes in a batch
)

// What an object keeps for calls with a key is shared by its clients. Each has a share
// of its own, and beyond that may have as much as is free for all: one alone gets half
// of the whole, ten at once a tenth each with a tenth left, so the next client always
// finds room. Many players behind one address are one client, and hence do not have to
// do with the share while no other client needs the rest.
const (
	shareKeys     = 256 // of MaxKeys
	spentAtOnce   = 16  // records that may go for a new one, when answers differ in size
	requestShares = MaxKeys / shareKeys
)

// ClientID stands for an address in the state, which has none in the clear.
func ClientID(secret []byte, address netip.Addr) (id record.ClientID) {
	if address.IsValid() {
		mac := hmac.New(sha256.New, secret)
		mac.Write([]byte("client " + address.String()))
		copy(id[:], mac.Sum(nil))
	}
	return id
}

// Limits bound what an object keeps for calls with a key.
type Limits struct {
	Keys  int           // records
	Bytes int           // of all records
	TTL   time.Duration // for which a record is kept
}

// Full reports whether an object has as much as it may.
func (l Limits) Full(all record.IdempotencyTotals) bool {
	return all.Keys >= uint64(l.Keys) || all.Bytes >= uint64(l.Bytes)
}

// Excess returns how many records of a client have to go before it may have one
// more, of all that the object has; 0 if there is room.
func (l Limits) Excess(all, own record.IdempotencyTotals) int {
	room := func(most, all uint64) uint64 { return max(most/requestShares, most-min(all, most)) }
	if all.Bytes >= uint64(l.Bytes) || own.Bytes >= room(uint64(l.Bytes), all.Bytes) {
		return spentAtOnce
	}
	over := uint64(0)
	if mine := room(uint64(l.Keys), all.Keys); own.Keys >= mine {
		over = own.Keys - mine + 1
	} else if all.Keys >= uint64(l.Keys) {
		over = 1
	}
	return int(min(over, spentAtOnce))
}
