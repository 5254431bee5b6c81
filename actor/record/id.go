package record

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"sync"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
)

// IDSecretBytes is the length of the secret from which IDs are derived.
const IDSecretBytes = 32

// IDSource creates and validates the object IDs of one class. The second half of an ID is a MAC of
// the first, so forged IDs and IDs from another class or cluster are rejected.
type IDSource struct {
	idName   string
	internal bool
	macs     *sync.Pool // reusable HMACs; creating one costs as much as computing four MACs
}

// NewIDSource derives the class's key from the cluster's ID secret and Class.IDName.
func NewIDSource(secret []byte, idName string) IDSource {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("holdfast class\x00" + idName))
	key := mac.Sum(nil)
	return IDSource{idName: idName, macs: &sync.Pool{New: func() any { return hmac.New(sha256.New, key) }}}
}

// IDName returns the name from which IDs are derived: Class.IDName, or else the class name.
func (s IDSource) IDName() string { return s.idName }

// Internal reports whether the class is reachable only from other objects.
func (s IDSource) Internal() bool { return s.internal }

// WithoutClients returns a copy of s that is marked internal.
func (s IDSource) WithoutClients() IDSource {
	s.internal = true
	return s
}

// Named returns the ID for name. The mapping never changes.
func (s IDSource) Named(name string) (actor.ID, error) {
	if name == "" || len(name) > actor.MaxNameBytes || !utf8.ValidString(name) {
		return actor.ID{}, actor.ErrBadName
	}
	return s.sign(s.sum("name\x00", []byte(name))), nil
}

// Unique returns a random ID.
func (s IDSource) Unique() actor.ID {
	var first [16]byte
	rand.Read(first[:])
	return s.sign(first)
}

// Parse decodes and validates a hexadecimal ID.
func (s IDSource) Parse(text string) (actor.ID, error) {
	var id actor.ID
	if len(text) != hex.EncodedLen(len(id)) {
		return actor.ID{}, actor.ErrBadID
	}
	if _, err := hex.Decode(id[:], []byte(text)); err != nil {
		return actor.ID{}, actor.ErrBadID
	}
	if want := s.sign([16]byte(id[:16])); !hmac.Equal(want[:], id[:]) {
		return actor.ID{}, actor.ErrBadID
	}
	return id, nil
}

func (s IDSource) sign(first [16]byte) actor.ID {
	var id actor.ID
	copy(id[:16], first[:])
	second := s.sum("check\x00", first[:])
	copy(id[16:], second[:])
	return id
}

func (s IDSource) sum(purpose string, data []byte) [16]byte {
	mac := s.macs.Get().(hash.Hash) //nolint:errcheck,forcetypeassert // the pool makes nothing else
	defer s.macs.Put(mac)
	mac.Reset()
	mac.Write([]byte(purpose))
	mac.Write(data)
	var buf [sha256.Size]byte
	return [16]byte(mac.Sum(buf[:0])[:16])
}
