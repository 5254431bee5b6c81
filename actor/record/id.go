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

// IDSource makes and checks the IDs of one class in one cluster. IDs of another
// class, of another cluster and invented ones are refused, because the second
// half is a MAC of the first under a key that only the cluster has.
type IDSource struct {
	idName string
	closed bool
	macs   *sync.Pool // of hash.Hash under the class's key: a new one costs as much as four sums
}

// NewIDSource derives the class's key from the cluster's ID secret and Class.IDName.
func NewIDSource(secret []byte, idName string) IDSource {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("holdfast class\x00" + idName))
	key := mac.Sum(nil)
	return IDSource{idName: idName, macs: &sync.Pool{New: func() any { return hmac.New(sha256.New, key) }}}
}

// IDName returns the name from which the IDs derive, which is Target.Class of the
// objects: Class.IDName, or else the name of the class.
func (s IDSource) IDName() string { return s.idName }

// Internal reports whether the class refuses clients.
func (s IDSource) Internal() bool { return s.closed }

// WithoutClients returns the source for a class that refuses clients.
func (s IDSource) WithoutClients() IDSource {
	s.closed = true
	return s
}

// Named returns the ID of the object with that name: the same for ever.
func (s IDSource) Named(name string) (actor.ID, error) {
	if name == "" || len(name) > actor.MaxNameBytes || !utf8.ValidString(name) {
		return actor.ID{}, actor.ErrBadName
	}
	return s.seal(s.sum("name\x00", []byte(name))), nil
}

// Unique returns an ID that never comes again.
func (s IDSource) Unique() actor.ID {
	var first [16]byte
	rand.Read(first[:])
	return s.seal(first)
}

// Parse checks the text form of an ID.
func (s IDSource) Parse(text string) (actor.ID, error) {
	var id actor.ID
	if len(text) != hex.EncodedLen(len(id)) {
		return actor.ID{}, actor.ErrBadID
	}
	if _, err := hex.Decode(id[:], []byte(text)); err != nil {
		return actor.ID{}, actor.ErrBadID
	}
	if want := s.seal([16]byte(id[:16])); !hmac.Equal(want[:], id[:]) {
		return actor.ID{}, actor.ErrBadID
	}
	return id, nil
}

func (s IDSource) seal(first [16]byte) actor.ID {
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
