package secrets

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/link"
)

// MaxBytes limits the total size of a project's secrets, including their names.
const MaxBytes = 64 << 10

const secretsKeyBytes = 32 // AES-256

// ErrKey means that this node has no key that decrypts a secret.
var ErrKey = errors.New("this node has no key that decrypts the secrets")

// Keys are the keys with which a node encrypts data keys. Each has 32 bytes.
type Keys struct {
	Current [][]byte // normally one key; two during a key rotation
	Retired [][]byte // removed by a rotation since the node started
	// Fingerprints identify the cluster keys from which Current derives.
	Fingerprints []string
}

func (k Keys) all() [][]byte { return slices.Concat(k.Current, k.Retired) }

// Set holds the encrypted variables of a project. Values are encrypted with a random data key,
// which is stored encrypted with each current key. The zero value is empty.
type Set struct {
	Revision int `json:"revision"` // increases with each change
	// Keys are the encrypted data keys. An old data key is kept only while some values cannot be
	// decrypted, in case the operator restores the missing key-encryption key.
	Keys   [][]byte          `json:"keys,omitempty"`
	Values map[string][]byte `json:"values,omitempty"`
	// Fingerprints identify the cluster keys that decrypt Keys, so that a restore can name the one that it needs.
	Fingerprints []string `json:"fingerprints,omitempty"`
}

var secretName = regexp.MustCompile(`^[A-Za-z_$][A-Za-z0-9_$]{0,127}$`)

// Put sets a secret, or deletes it if value is empty. The previous value need not be readable, and
// other unreadable secrets are preserved.
func (s *Set) Put(keys Keys, name, value string) error {
	if !secretName.MatchString(name) {
		return fmt.Errorf("invalid secret name %q: use a JavaScript identifier of at most 128 letters, digits, _ and $", name)
	}
	if value != "" && len(keys.Current) == 0 {
		return errors.New("this node cannot encrypt secrets: start it with --cluster-key-file or --secrets-key-file")
	}
	plain, unreadable := s.decryptAll(keys.all())
	delete(unreadable, name)
	if plain[name] = value; value == "" {
		delete(plain, name)
	}
	size := 0
	for name, value := range plain {
		size += len(name) + len(value)
	}
	if value != "" && size > MaxBytes {
		return fmt.Errorf("the project's secrets would total %d bytes; the limit is %d", size, MaxBytes)
	}
	s.seal(keys.Current, keys.Fingerprints, plain, unreadable)
	return nil
}

// Reencrypt ensures that any one of the current keys is enough to decrypt all readable secrets. It
// reports whether it changed s.
func (s *Set) Reencrypt(keys Keys) bool {
	plain, unreadable := s.decryptAll(keys.all())
	insufficient := 0
	for _, key := range keys.Current {
		if readable, _ := s.decryptAll([][]byte{key}); len(readable) < len(plain) {
			insufficient++
		}
	}
	switch insufficient {
	case 0:
		return false
	case len(keys.Current): // no current key suffices, so a rotation step was skipped and peers may still use a retired key
		s.seal(keys.all(), keys.Fingerprints, plain, unreadable)
	default:
		s.seal(keys.Current, keys.Fingerprints, plain, unreadable)
	}
	return true
}

// seal encrypts plain with a new data key, and stores the result along with the unreadable values.
func (s *Set) seal(keys [][]byte, fingerprints []string, plain map[string]string, unreadable map[string][]byte) {
	dataKey := make([]byte, secretsKeyBytes)
	_, _ = rand.Read(dataKey) // never fails
	next := Set{Revision: s.Revision + 1, Values: unreadable, Fingerprints: fingerprints}
	if len(unreadable) > 0 {
		next.Fingerprints = slices.Compact(slices.Sorted(slices.Values(slices.Concat(fingerprints, s.Fingerprints))))
	}
	for _, key := range keys {
		next.Keys = append(next.Keys, encrypt(key, dataKey, "key"))
	}
	for _, sealed := range s.Keys {
		if _, own := decrypt(keys, sealed, "key"); !own && len(unreadable) > 0 {
			next.Keys = append(next.Keys, sealed)
		}
	}
	for name, value := range plain {
		next.Values[name] = encrypt(dataKey, []byte(value), name)
	}
	*s = next
}

// Open decrypts all secrets. If some are unreadable, the error wraps ErrKey and lists them.
func (s *Set) Open(keys Keys) (map[string]string, error) {
	plain, unreadable := s.decryptAll(keys.all())
	if len(unreadable) > 0 {
		return nil, fmt.Errorf("%w %s: restore the previous key as the second line of the key file, "+
			"or run 'holdfast secret put' or 'holdfast secret delete' for each", ErrKey,
			strings.Join(slices.Sorted(maps.Keys(unreadable)), ", "))
	}
	return plain, nil
}

// Names returns the sorted names of the secrets.
func (s *Set) Names() []string { return slices.Sorted(maps.Keys(s.Values)) }

// decryptAll decrypts as many secrets as it can, and returns the ciphertexts of the rest.
func (s *Set) decryptAll(keys [][]byte) (plain map[string]string, unreadable map[string][]byte) {
	var dataKeys [][]byte
	for _, sealed := range s.Keys {
		if key, ok := decrypt(keys, sealed, "key"); ok && len(key) == secretsKeyBytes {
			dataKeys = append(dataKeys, key)
		}
	}
	plain, unreadable = make(map[string]string), make(map[string][]byte)
	for name, sealed := range s.Values {
		if value, ok := decrypt(dataKeys, sealed, name); ok {
			plain[name] = string(value)
		} else {
			unreadable[name] = sealed
		}
	}
	return plain, unreadable
}

// encrypt returns a random nonce followed by the AES-GCM ciphertext. The name is authenticated.
func encrypt(key, value []byte, name string) []byte {
	return newCipher(key).Seal(nil, nil, value, []byte(name))
}

func decrypt(keys [][]byte, sealed []byte, name string) ([]byte, bool) {
	for _, key := range keys {
		if value, err := newCipher(key).Open(nil, nil, sealed, []byte(name)); err == nil {
			return value, true
		}
	}
	return nil, false
}

func newCipher(key []byte) cipher.AEAD {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err) // all keys have 32 bytes
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // cannot fail for an AES cipher
	}
	return aead
}

// Keyring derives key-encryption keys from a source key that may be rotated. It remembers every key
// that it has returned, so secrets can still be re-encrypted if an old key was removed too early.
type Keyring struct {
	source *link.Credentials // nil if the node cannot use secrets

	mu   sync.Mutex // guards seen
	seen [][]byte
}

// NewKeyring returns the keyring of a source key, which may be nil.
func NewKeyring(source *link.Credentials) *Keyring { return &Keyring{source: source} }

// Keys returns the keys as they are now.
func (k *Keyring) Keys() (keys Keys, err error) {
	if k.source == nil {
		return keys, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if keys.Current, err = k.source.Derive("secrets"); err != nil {
		return keys, err
	}
	keys.Fingerprints = k.source.Fingerprints()
	keys.Retired = slices.DeleteFunc(k.seen, func(old []byte) bool {
		return slices.ContainsFunc(keys.Current, func(key []byte) bool { return bytes.Equal(key, old) })
	})
	k.seen = slices.Concat(keys.Current, keys.Retired)
	return keys, nil
}
