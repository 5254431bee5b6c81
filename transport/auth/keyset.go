package auth

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"slices"
)

// keySet holds the keys that verify signatures: one shared secret, or public keys. It is immutable.
type keySet struct {
	secret []byte
	public []publicKey
}

type publicKey struct {
	id         string
	algorithms []string // the only algorithms with which the key may be used
	key        any
}

// find returns the key for a token, or nil. A token may omit the key ID only if there is one key.
func (s *keySet) find(id, algorithm string) any {
	if s.secret != nil {
		return s.secret
	}
	for _, k := range s.public {
		if (k.id == id || id == "" && len(s.public) == 1) && slices.Contains(k.algorithms, algorithm) {
			return k.key
		}
	}
	return nil
}

// jwk is a JSON Web Key (RFC 7517).
type jwk struct {
	ID        string `json:"kid"`
	Type      string `json:"kty"`
	Use       string `json:"use"`
	Algorithm string `json:"alg"`
	Curve     string `json:"crv"`
	N         string `json:"n"`
	E         string `json:"e"`
	X         string `json:"x"`
	Y         string `json:"y"`
}

// parseJWKS reads a JSON Web Key Set. As RFC 7517 recommends, it skips keys that it cannot use. That
// includes symmetric keys, which are not secret once they are published. The result may be empty,
// because an issuer withdraws its last key that way.
func parseJWKS(text string) (*keySet, error) {
	var document struct {
		Keys []jwk `json:"keys"`
	}
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		return nil, fmt.Errorf("not a JSON Web Key Set: %w", err)
	}
	if document.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: want a list under "keys"`)
	}
	set := &keySet{}
	for _, k := range document.Keys {
		key, algorithms := k.decode()
		if k.Algorithm != "" {
			algorithms = slices.DeleteFunc(algorithms, func(a string) bool { return a != k.Algorithm })
		}
		if len(algorithms) > 0 && (k.Use == "" || k.Use == "sig") {
			set.public = append(set.public, publicKey{id: k.ID, algorithms: algorithms, key: key})
		}
	}
	return set, nil
}

// jwksParser returns parseJWKS with an error in the log for a set that verifies no token.
func jwksParser(log *slog.Logger) func(text string) (*keySet, error) {
	return func(text string) (*keySet, error) {
		set, err := parseJWKS(text)
		if err == nil && len(set.public) == 0 {
			log.Error("the JWKS has no usable signing key; rejecting all tokens",
				"want", "RSA with 2048 to 8192 bits, P-256, P-384, P-521 or Ed25519")
		}
		return set, err
	}
}

const minRSABits, maxRSABits = 2048, 8192

// decode returns no algorithms if the key is unsupported or malformed.
func (k *jwk) decode() (key any, algorithms []string) {
	x := decodeField(k.X)
	onCurve := func(curve elliptic.Curve, algorithm string) (any, []string) {
		key, err := ecdsa.ParseUncompressedPublicKey(curve, slices.Concat([]byte{4}, x, decodeField(k.Y)))
		if err != nil {
			return nil, nil
		}
		return key, []string{algorithm}
	}
	switch k.Type + " " + k.Curve {
	case "RSA ":
		n, e := new(big.Int).SetBytes(decodeField(k.N)), new(big.Int).SetBytes(decodeField(k.E))
		if n.BitLen() >= minRSABits && n.BitLen() <= maxRSABits && e.BitLen() >= 2 && e.BitLen() < 32 {
			return &rsa.PublicKey{N: n, E: int(e.Int64())}, []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
		}
	case "EC P-256":
		return onCurve(elliptic.P256(), "ES256")
	case "EC P-384":
		return onCurve(elliptic.P384(), "ES384")
	case "EC P-521":
		return onCurve(elliptic.P521(), "ES512")
	case "OKP Ed25519":
		if len(x) == ed25519.PublicKeySize {
			return ed25519.PublicKey(x), []string{"EdDSA"}
		}
	}
	return nil, nil
}

// decodeField returns nil for invalid base64url.
func decodeField(text string) []byte {
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	return data
}
