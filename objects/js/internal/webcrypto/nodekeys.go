package webcrypto

import (
	"bytes"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
)

// Limits of ParseKey. They bound the time of one operation, which cannot be interrupted.
const (
	maxKeyBytes = 32 << 10
	maxRSABits  = 16384
)

// ParseKey parses an asymmetric key of any supported algorithm. The format is "pem", "der" or "jwk".
// A certificate stands for its public key.
func ParseKey(format string, data []byte) (*Key, error) {
	if len(data) > maxKeyBytes {
		return nil, errData("An encoded key may have at most 32 KiB.")
	}
	var key *Key
	switch format {
	case "der":
		key = parseDER(data)
	case "pem":
		block, rest := pem.Decode(bytes.TrimLeft(data, "\uFEFF \t\r\n"))
		for ; key == nil && block != nil; block, rest = pem.Decode(rest) { // parameters may precede the key
			key = parseDER(block.Bytes)
		}
	case "jwk":
		var err error
		if key, err = importJWK(Algorithm{Name: "node:crypto"}, data); err != nil {
			return nil, err
		}
	default:
		return nil, errUnsupported("key format " + format)
	}
	if key == nil || key.Kind == "secret" {
		return nil, errData("The data is not an unencrypted RSA, P-256, P-384, P-521, Ed25519 or X25519 key.")
	}
	if key.Bits > maxRSABits {
		return nil, errData("An RSA key may have at most 16,384 bits.")
	}
	return key, nil
}

func parseDER(data []byte) *Key {
	if k, err := x509.ParsePKCS8PrivateKey(data); err == nil {
		return newKey(k)
	}
	if k, err := x509.ParsePKCS1PrivateKey(data); err == nil {
		return newKey(k)
	}
	if k, err := x509.ParseECPrivateKey(data); err == nil {
		return newKey(k)
	}
	if k, err := x509.ParsePKIXPublicKey(data); err == nil {
		return newKey(k)
	}
	if k, err := x509.ParsePKCS1PublicKey(data); err == nil {
		return newKey(k)
	}
	if c, err := x509.ParseCertificate(data); err == nil {
		return newKey(c.PublicKey)
	}
	return nil
}

// MarshalKey serializes an asymmetric key. The encoding is "jwk", "spki", "pkcs8", "pkcs1" or "sec1".
// All but the first are DER, or PEM if asPEM is set.
func MarshalKey(key *Key, encoding string, asPEM bool) ([]byte, error) {
	rsaPrivate, _ := key.material.(*rsa.PrivateKey)
	rsaPublic, _ := key.material.(*rsa.PublicKey)
	ecPrivate, _ := key.material.(*ecdsa.PrivateKey)
	var block pem.Block
	var err error
	switch {
	case encoding == "jwk":
		return exportJWK(Algorithm{}, key)
	case encoding == "pkcs1" && rsaPrivate != nil:
		block = pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaPrivate)}
	case encoding == "pkcs1" && rsaPublic != nil:
		block = pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(rsaPublic)}
	case encoding == "sec1" && ecPrivate != nil:
		block.Type = "EC PRIVATE KEY"
		block.Bytes, err = x509.MarshalECPrivateKey(ecPrivate)
	case encoding == "spki" && key.Kind == "public":
		block.Type = "PUBLIC KEY"
		block.Bytes, err = x509.MarshalPKIXPublicKey(key.material)
	case encoding == "pkcs8" && key.Kind == "private":
		block.Type = "PRIVATE KEY"
		block.Bytes, err = x509.MarshalPKCS8PrivateKey(key.material)
	default:
		return nil, &Error{"InvalidAccessError", "This " + key.Kind + " key cannot be exported as " + encoding + "."}
	}
	if err != nil {
		return nil, errOperation(err.Error())
	}
	if asPEM {
		return pem.EncodeToMemory(&block), nil
	}
	return block.Bytes, nil
}

// KeyDetails describes an asymmetric key.
type KeyDetails struct {
	Algorithm string // "rsa", "ec", "ed25519" or "x25519"
	Curve     string // set for "ec"
	Exponent  int    // set for "rsa"
}

// Details describes k, which must be asymmetric.
func (k *Key) Details() KeyDetails {
	switch public := k.Public().material.(type) {
	case *rsa.PublicKey:
		return KeyDetails{Algorithm: "rsa", Exponent: public.E}
	case *ecdsa.PublicKey:
		return KeyDetails{Algorithm: "ec", Curve: public.Curve.Params().Name}
	case *ecdh.PublicKey:
		return KeyDetails{Algorithm: "x25519"}
	}
	return KeyDetails{Algorithm: "ed25519"}
}

// Scheme is a signature scheme of node:crypto, where the key determines the algorithm.
type Scheme struct {
	Hash string // not used by Ed25519
	PSS  bool   // RSA: use PSS instead of PKCS #1 v1.5
	// SaltLength is the length of a PSS salt in bytes, -1 for the length of the hash, or -2 for the
	// maximum when signing and any length when verifying.
	SaltLength int
	DER        bool // ECDSA: signatures are ASN.1 instead of r followed by s
}

// Special values of Scheme.SaltLength.
const (
	saltOfHashLength = -1
	saltOfAnyLength  = -2
)

func (s Scheme) saltLength(hash crypto.Hash) int {
	if s.SaltLength == saltOfHashLength {
		return hash.Size()
	}
	return s.SaltLength
}

// algorithm returns the equivalent of s for the schemes that the Web Cryptography API also has.
func (s Scheme) algorithm(key *Key) Algorithm {
	return Algorithm{Name: "signatures with " + key.Details().Algorithm, Hash: s.Hash}
}

// Sign returns the signature of data.
func (s Scheme) Sign(key *Key, data []byte) ([]byte, error) {
	id, digest, err := digestFor(s.algorithm(key), data)
	if err != nil {
		return nil, err
	}
	if private, ok := key.material.(*rsa.PrivateKey); ok && s.PSS {
		if s.SaltLength == saltOfAnyLength {
			return rsa.SignPSS(rand.Reader, private, id, digest, nil)
		}
		return signPSS(private, id, digest, s.saltLength(id))
	}
	if private, ok := key.material.(*ecdsa.PrivateKey); ok && s.DER {
		return ecdsa.SignASN1(rand.Reader, private, digest)
	}
	return Sign(s.algorithm(key), key, data)
}

// Verify reports whether signature is valid for data.
func (s Scheme) Verify(key *Key, signature, data []byte) (bool, error) {
	id, digest, err := digestFor(s.algorithm(key), data)
	if err != nil {
		return false, err
	}
	if public, ok := key.material.(*rsa.PublicKey); ok && s.PSS {
		if s.SaltLength == saltOfAnyLength {
			return rsa.VerifyPSS(public, id, digest, signature, nil) == nil, nil
		}
		return verifyPSS(public, id, digest, signature, s.saltLength(id)), nil
	}
	if public, ok := key.material.(*ecdsa.PublicKey); ok && s.DER {
		return ecdsa.VerifyASN1(public, digest, signature), nil
	}
	return Verify(s.algorithm(key), key, signature, data)
}
