package gossip

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/memberlist"
)

// Keys is the gossip keyring. The first key encrypts, and all keys decrypt.
type Keys struct{ ring *memberlist.Keyring }

// NewKeys returns a keyring of 32-byte keys.
func NewKeys(keys [][]byte) (*Keys, error) {
	if len(keys) == 0 {
		return nil, errors.New("cluster: gossip keys: no key given")
	}
	ring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, fmt.Errorf("cluster: gossip keys: %w", err)
	}
	return &Keys{ring: ring}, nil
}

// Replace rotates the keys: it adds the new ones, switches to keys[0], and then removes the old
// ones.
func (k *Keys) Replace(keys [][]byte) error {
	var errs []error
	for _, key := range keys {
		errs = append(errs, k.ring.AddKey(key))
	}
	errs = append(errs, k.ring.UseKey(keys[0]))
	for _, old := range slices.Clone(k.ring.GetKeys()) { // RemoveKey modifies the original slice
		if !slices.ContainsFunc(keys, func(key []byte) bool { return string(key) == string(old) }) {
			errs = append(errs, k.ring.RemoveKey(old))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cluster: replace gossip keys: %w", err)
	}
	return nil
}
