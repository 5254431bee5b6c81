package webcrypto

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"

	"golang.org/x/crypto/scrypt"
)

// Limits of scrypt. It runs within a turn and cannot be interrupted, so each
// limit allows a few seconds at most.
const (
	maxScryptBytes = 128 << 20 // 128 × N × r
	maxScryptWork  = 4 * maxScryptBytes
)

// PBKDF2 derives size bytes from a password.
func PBKDF2(hash string, password, salt []byte, iterations, size int) ([]byte, error) {
	return DeriveBits(Algorithm{Name: "PBKDF2", Hash: hash, Salt: salt, Iterations: iterations}, secretKey(password), 8*size)
}

// HKDF derives size bytes from a secret.
func HKDF(hash string, secret, salt, info []byte, size int) ([]byte, error) {
	return DeriveBits(Algorithm{Name: "HKDF", Hash: hash, Salt: salt, Data: info}, secretKey(secret), 8*size)
}

// Scrypt derives size bytes from a password.
func Scrypt(password, salt []byte, n, r, p, size int) ([]byte, error) {
	if min(n, r, p, size) < 1 || size > maxDerived || r > 1024/p || n > maxScryptBytes/128/r || n > maxScryptWork/128/r/p {
		return nil, errOperation("scrypt is limited to N × r ≤ 2^20, N × r × p ≤ 2^22, r × p ≤ 1,024 and 1 MiB of output.")
	}
	// scrypt expands the salt to 128 × r × p bytes with PBKDF2, and later uses those as a salt.
	if err := cmp.Or(checkWork(crypto.SHA256, 128*r*p, 1, len(salt)), checkWork(crypto.SHA256, size, 1, 128*r*p)); err != nil {
		return nil, err
	}
	key, err := scrypt.Key(password, salt, n, r, p, size)
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return key, nil
}

// Transform encrypts or decrypts the next part of a message in place.
type Transform func(data []byte) error

// NewTransform returns AES in the mode "cbc", "ctr" or "gcm". CBC accepts only whole blocks and does
// not pad. GCM does not authenticate; see GCMTag.
func NewTransform(mode string, key, iv []byte, decrypt bool) (Transform, error) {
	block, err := blockOf(secretKey(key))
	switch {
	case err != nil:
		return nil, err
	case mode == "gcm":
		return newGCMTransform(block, iv)
	case len(iv) != aes.BlockSize:
		return nil, errOperation("The iv must have 16 bytes.")
	case mode == "ctr":
		stream := cipher.NewCTR(block, iv)
		return func(data []byte) error {
			stream.XORKeyStream(data, data)
			return nil
		}, nil
	case mode != "cbc":
		return nil, errUnsupported("AES mode " + mode)
	}
	chain := cipher.NewCBCEncrypter(block, iv)
	if decrypt {
		chain = cipher.NewCBCDecrypter(block, iv)
	}
	return func(data []byte) error {
		if len(data)%aes.BlockSize != 0 {
			return errOperation("AES-CBC needs whole blocks.")
		}
		chain.CryptBlocks(data, data)
		return nil
	}, nil
}

// newGCMTransform returns the key stream of GCM, which package cipher offers only for whole messages.
func newGCMTransform(block cipher.Block, iv []byte) (Transform, error) {
	aead, err := gcm(Algorithm{IV: iv}, block)
	if err != nil {
		return nil, err
	}
	// The ciphertext of a block of zeros is the encryption of the first counter block.
	counter := aead.Seal(nil, iv, make([]byte, aes.BlockSize), nil)[:aes.BlockSize]
	block.Decrypt(counter, counter)
	stream := cipher.NewCTR(block, counter)
	// GCM increments only the last 32 bits of the counter, whereas CTR carries into the others.
	untilWrap := (1<<32 - int64(binary.BigEndian.Uint32(counter[12:]))) * aes.BlockSize
	return func(data []byte) error {
		if int64(len(data)) >= untilWrap {
			stream.XORKeyStream(data[:untilWrap], data[:untilWrap])
			data, untilWrap = data[untilWrap:], aes.BlockSize<<32
			stream = cipher.NewCTR(block, append(bytes.Clone(counter[:12]), 0, 0, 0, 0))
		}
		stream.XORKeyStream(data, data)
		untilWrap -= int64(len(data))
		return nil
	}, nil
}

// GCMTag returns the 16-byte authentication tag of a message. A shorter tag is a prefix of it.
func GCMTag(key, iv, additionalData, plaintext []byte) ([]byte, error) {
	sealed, err := Encrypt(Algorithm{Name: "AES-GCM", IV: iv, Data: additionalData}, secretKey(key), plaintext)
	if err != nil {
		return nil, err
	}
	return sealed[len(plaintext):], nil
}
