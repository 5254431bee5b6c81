package webcrypto

import (
	"crypto"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"strings"
)

// hashOf returns the named hash function. MD5 is a Cloudflare Workers extension for legacy
// protocols.
func hashOf(name string) (crypto.Hash, func() hash.Hash, error) {
	switch strings.ToUpper(name) {
	case "SHA-1":
		return crypto.SHA1, sha1.New, nil
	case "SHA-224": // only node:crypto asks for it
		return crypto.SHA224, sha256.New224, nil
	case "SHA-256":
		return crypto.SHA256, sha256.New, nil
	case "SHA-384":
		return crypto.SHA384, sha512.New384, nil
	case "SHA-512":
		return crypto.SHA512, sha512.New, nil
	case "MD5":
		return crypto.MD5, md5.New, nil
	}
	return 0, nil, errUnsupported("hash " + name)
}

// Digest returns the hash of data.
func Digest(name string, data []byte) ([]byte, error) {
	_, hash, err := hashOf(name)
	if err != nil {
		return nil, err
	}
	h := hash()
	h.Write(data)
	return h.Sum(nil), nil
}

// HMAC returns the message authentication code of data, using the named hash.
func HMAC(name string, key, data []byte) ([]byte, error) {
	_, hash, err := hashOf(name)
	if err != nil {
		return nil, err
	}
	h := hmac.New(hash, key)
	h.Write(data)
	return h.Sum(nil), nil
}

// maxDerived limits the output of DeriveBits, in bytes.
const maxDerived = 1 << 20

// maxDerivationWork limits a key derivation, which cannot be interrupted, to a few seconds.
const maxDerivationWork = 5_000_000

// checkWork applies maxDerivationWork to a derivation of size bytes, which must be positive. Every
// block of the output takes all the iterations, and hashes inputBytes of salt or info again.
func checkWork(id crypto.Hash, size, iterations, inputBytes int) error {
	if blocks := (size + id.Size() - 1) / id.Size(); iterations > maxDerivationWork/blocks-inputBytes/128 {
		return errOperation("Key derivation is limited to 5,000,000 iterations in all blocks of the output. " +
			"Every 128 bytes of salt or info count as one more iteration in each block.")
	}
	return nil
}

// DeriveBits derives length bits from key. For ECDH and X25519, a length of 0 returns the whole
// shared secret.
func DeriveBits(a Algorithm, key *Key, length int) ([]byte, error) {
	if length%8 != 0 || length < 0 || length > 8*maxDerived {
		return nil, errOperation("The length must be a multiple of 8, and at most 8,388,608 bits.")
	}
	if a.Name == "ECDH" || a.Name == "X25519" {
		return sharedSecret(a, key, length/8)
	}
	id, hash, err := hashOf(a.Hash)
	if err != nil {
		return nil, err
	}
	secret, ok := key.material.([]byte)
	if !ok || length == 0 {
		return nil, errOperation("Key derivation requires a secret key and a non-zero length.")
	}
	var bits []byte
	switch a.Name {
	case "PBKDF2":
		if a.Iterations < 1 {
			return nil, errOperation("PBKDF2 needs at least one iteration.")
		}
		if err := checkWork(id, length/8, a.Iterations, len(a.Salt)); err != nil {
			return nil, err
		}
		bits, err = pbkdf2.Key(hash, string(secret), a.Salt, a.Iterations, length/8)
	case "HKDF":
		if err := checkWork(id, length/8, 1, len(a.Data)); err != nil {
			return nil, err
		}
		bits, err = hkdf.Key(hash, secret, a.Salt, string(a.Data), length/8)
	default:
		return nil, errUnsupported(a.Name)
	}
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return bits, nil
}
