package idempotency

import (
	"crypto/hmac"
	"crypto/sha256"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Per-object limits. An object that has reached a limit rejects new keys. If it dropped a response
// that a client still needs, that client's retry would run the request again.
const (
	MaxKeys          = 10_000
	MaxBytes         = 64 << 20  // total size of all records; checked before a request runs, so its response can overshoot
	MaxBodyBytes     = 1 << 20   // body of a request
	MaxResponseBytes = 64 << 10  // body of a stored response
	MaxHeaderBytes   = 16 << 10  // headers of a stored response
	MaxChangeBytes   = 128 << 10 // upper bound on an encoded change
)

// A client's quota equals the object's remaining free space, but is at least a fixed share. A single client
// can thus use half of the limit. With n busy clients, each can use 1/(n+1), which leaves room for a
// newcomer. The fixed share alone would be too small, because many users may be behind one IP address.
const (
	shareKeys     = 256 // fixed share of MaxKeys
	maxEvictions  = 16  // most records evicted for one new key
	requestShares = MaxKeys / shareKeys
)

// ClientID returns a keyed hash of address, so that IP addresses are not stored in clear text.
func ClientID(secret []byte, address netip.Addr) (id record.ClientID) {
	if address.IsValid() {
		return hashClient(secret, "client "+address.String())
	}
	return id
}

// IdentityClientID is ClientID for an authenticated client, whose quota does not depend on its address.
func IdentityClientID(secret []byte, identity actor.Identity) record.ClientID {
	return hashClient(secret, "identity "+identity.Key())
}

func hashClient(secret []byte, client string) (id record.ClientID) {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(client))
	copy(id[:], mac.Sum(nil))
	return id
}

// Limits restricts the idempotency records of one object.
type Limits struct {
	Keys  int           // record count
	Bytes int           // total size
	TTL   time.Duration // retention time
}

// Full reports whether an object has reached either limit.
func (l Limits) Full(all record.IdempotencyTotals) bool {
	return all.Keys >= uint64(l.Keys) || all.Bytes >= uint64(l.Bytes)
}

// Excess returns how many of a client's records must be evicted before it can add one. The
// parameter all holds the object's totals, and own holds the client's.
func (l Limits) Excess(all, own record.IdempotencyTotals) int {
	quota := func(limit, all uint64) uint64 { return max(limit/requestShares, limit-min(all, limit)) }
	if all.Bytes >= uint64(l.Bytes) || own.Bytes >= quota(uint64(l.Bytes), all.Bytes) {
		return maxEvictions
	}
	over := uint64(0)
	if mine := quota(uint64(l.Keys), all.Keys); own.Keys >= mine {
		over = own.Keys - mine + 1
	} else if all.Keys >= uint64(l.Keys) {
		over = 1
	}
	return int(min(over, maxEvictions))
}
