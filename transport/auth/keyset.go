package auth

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
)

// keySet holds the keys that verify signatures: shared secrets, or public keys. It is immutable.
type keySet struct {
	secrets [][]byte // the first one signs
	public  []publicKey
	invalid []error // why keys of a JWKS could not be decoded
}

type publicKey struct {
	id         string
	algorithms []string // the only algorithms with which the key may be used
	key        any
}

// find returns the key for a token, or nil. A token may omit the key ID only if there is one key.
func (s *keySet) find(id, algorithm string) any {
	if s.secrets != nil {
		var all jwt.VerificationKeySet
		for _, secret := range s.secrets {
			all.Keys = append(all.Keys, secret)
		}
		return all
	}
	for _, k := range s.public {
		if (k.id == id || id == "" && len(s.public) == 1) && slices.Contains(k.algorithms, algorithm) {
			return k.key
		}
	}
	return nil
}

// parseJWKS reads a JSON Web Key Set. As RFC 7517 recommends, it skips keys that it cannot use. That
// includes symmetric keys, which are not secret once they are published. The result may be empty,
// because an issuer withdraws its last key that way.
func parseJWKS(text string) (*keySet, error) {
	var document struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		return nil, fmt.Errorf("not a JSON Web Key Set: %w", err)
	}
	if document.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: want a list under "keys"`)
	}
	set := &keySet{}
	for _, encoded := range document.Keys {
		k, err := decodeJWK(encoded)
		if err != nil {
			set.invalid = append(set.invalid, err)
			continue
		}
		key := k.Public().Key
		algorithms := algorithmsOf(key)
		if k.Algorithm != "" {
			algorithms = slices.DeleteFunc(algorithms, func(a string) bool { return a != k.Algorithm })
		}
		if len(algorithms) > 0 && (k.Use == "" || k.Use == "sig") {
			set.public = append(set.public, publicKey{id: k.KeyID, algorithms: algorithms, key: key})
		}
	}
	return set, nil
}

// decodeJWK ignores a key's certificates and their thumbprints. They are not needed, and some issuers get them wrong.
func decodeJWK(encoded []byte) (k jose.JSONWebKey, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(encoded, &fields); err != nil {
		return k, err
	}
	maps.DeleteFunc(fields, func(name string, _ json.RawMessage) bool { return strings.HasPrefix(name, "x5") })
	if encoded, err = json.Marshal(fields); err == nil {
		err = k.UnmarshalJSON(encoded)
	}
	if err != nil {
		return k, fmt.Errorf("key %.100s: %w", fields["kid"], err)
	}
	return k, nil
}

// jwksParser returns parseJWKS with a warning in the log for invalid keys, and an error for a set that verifies no token.
func jwksParser(log *slog.Logger) func(text string) (*keySet, error) {
	return func(text string) (*keySet, error) {
		set, err := parseJWKS(text)
		if err == nil && len(set.invalid) > 0 {
			log.Warn("skipped keys of the JWKS that cannot be decoded", "count", len(set.invalid), "first", set.invalid[0])
		}
		if err == nil && len(set.public) == 0 {
			log.Error("the JWKS has no usable signing key; rejecting all tokens",
				"want", "RSA with 2048 to 8192 bits, P-256, P-384, P-521 or Ed25519")
		}
		return set, err
	}
}

const minRSABits, maxRSABits = 2048, 8192

// algorithmsOf returns the algorithms with which a public key may be used, or none if it is unsupported.
func algorithmsOf(key any) []string {
	switch key := key.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() >= minRSABits && key.N.BitLen() <= maxRSABits && key.E > 1 && key.E <= math.MaxInt32 {
			return []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
		}
	case *ecdsa.PublicKey:
		return map[string][]string{"P-256": {"ES256"}, "P-384": {"ES384"}, "P-521": {"ES512"}}[key.Params().Name]
	case ed25519.PublicKey:
		return []string{"EdDSA"}
	}
	return nil
}
