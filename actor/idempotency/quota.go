package idempotency

import (
	"crypto/hmac"
	"crypto/sha256"
	"net/netip"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Limits per request.
const (
	MaxBodyBytes     = 1 << 20   // body of a request
	MaxResponseBytes = 64 << 10  // body of a stored response
	MaxHeaderBytes   = 16 << 10  // headers of a stored response
	MaxChangeBytes   = 128 << 10 // upper bound on an encoded change
	// SmallResponseBytes is the size of an encoded response that is stored whatever its client's quota.
	SmallResponseBytes = 1 << 10
)

// Quota restricts the records that one client has in one object. Clients share nothing, so none can
// use up another's room. Records are never evicted, because a retry would then run again.
type Quota struct {
	// Keys limits the chosen keys; further ones are rejected. Timed keys expire too soon to need a limit.
	Keys uint64
	// Bytes is the total size beyond which keys are stored without responses, unless those are small.
	// Chosen and timed keys count separately.
	Bytes uint64
}

// DefaultQuota allows 11 chosen keys per second at the default retention time.
func DefaultQuota() Quota { return Quota{Keys: 1_000_000, Bytes: 64 << 20} }

// ClientOf returns the client that is charged for the key: the identity, or else the address. The result
// is a keyed hash, so that neither is stored in clear text. It is zero for an anonymous call from an
// object, which has no quota.
func (k *Key) ClientOf(secret []byte, id actor.Identity, address netip.Addr) (client record.ClientID) {
	name := "identity " + id.Key()
	if id.Anonymous() {
		if !address.IsValid() {
			return client
		}
		name = "address " + address.String()
	}
	if k.Timed() {
		name = "timed " + name
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(name))
	copy(client[:], mac.Sum(nil))
	return client
}
