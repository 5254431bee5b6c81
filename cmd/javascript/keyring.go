package javascript

import (
	"bytes"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
)

// keyring derives the keys for secrets from a key that may be rotated. It remembers every key that
// it has returned, so secrets can still be re-encrypted if the old key was removed too early.
type keyring struct {
	source *holdfast.Key // nil: the node cannot use secrets

	mu   sync.Mutex // guards seen
	seen [][]byte
}

func (k *keyring) keys() (keys deployment.Keys, err error) {
	if k.source == nil {
		return keys, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if keys.Current, err = k.source.Derive("secrets"); err != nil {
		return keys, err
	}
	keys.Retired = slices.DeleteFunc(k.seen, func(old []byte) bool {
		return slices.ContainsFunc(keys.Current, func(key []byte) bool { return bytes.Equal(key, old) })
	})
	k.seen = slices.Concat(keys.Current, keys.Retired)
	return keys, nil
}
