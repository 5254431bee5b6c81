package webcrypto

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	"crypto/subtle"
	"encoding/binary"
	"math/big"
)

// Encrypt returns the ciphertext of data. AES-GCM appends the authentication tag.
func Encrypt(a Algorithm, key *Key, data []byte) ([]byte, error) {
	if public, ok := key.material.(*rsa.PublicKey); ok {
		_, hash, err := hashOf(a.Hash)
		if err != nil {
			return nil, err
		}
		ciphertext, err := rsa.EncryptOAEP(hash(), rand.Reader, public, data, a.Data)
		if err != nil {
			return nil, errOperation(err.Error())
		}
		return ciphertext, nil
	}
	block, err := blockOf(key)
	if err != nil {
		return nil, err
	}
	switch a.Name {
	case "AES-GCM":
		aead, err := gcm(a, block)
		if err != nil {
			return nil, err
		}
		return aead.Seal(nil, a.IV, data, a.Data), nil
	case "AES-CBC":
		if len(a.IV) != aes.BlockSize {
			return nil, errOperation("AES-CBC needs an iv of 16 bytes.")
		}
		n := aes.BlockSize - len(data)%aes.BlockSize
		padded := append(bytes.Clone(data), bytes.Repeat([]byte{byte(n)}, n)...)
		cipher.NewCBCEncrypter(block, a.IV).CryptBlocks(padded, padded)
		return padded, nil
	case "AES-CTR":
		return cryptCTR(a, block, data)
	case "AES-KW":
		return wrapKey(block, data)
	}
	return nil, errUnsupported(a.Name)
}

// Decrypt reverses Encrypt. Failed authentication or invalid padding is an OperationError.
func Decrypt(a Algorithm, key *Key, data []byte) ([]byte, error) {
	failed := errOperation("Decryption failed. This could be due to a ciphertext authentication failure, bad padding, or a wrong key.")
	if private, ok := key.material.(*rsa.PrivateKey); ok {
		_, hash, err := hashOf(a.Hash)
		if err != nil {
			return nil, err
		}
		plaintext, err := rsa.DecryptOAEP(hash(), nil, private, data, a.Data)
		if err != nil {
			return nil, failed
		}
		return plaintext, nil
	}
	block, err := blockOf(key)
	if err != nil {
		return nil, err
	}
	switch a.Name {
	case "AES-GCM":
		aead, err := gcm(a, block)
		if err != nil {
			return nil, err
		}
		plaintext, err := aead.Open(nil, a.IV, data, a.Data)
		if err != nil {
			return nil, failed
		}
		return plaintext, nil
	case "AES-CBC":
		if len(a.IV) != aes.BlockSize || len(data) == 0 || len(data)%aes.BlockSize != 0 {
			return nil, failed
		}
		plaintext := make([]byte, len(data))
		cipher.NewCBCDecrypter(block, a.IV).CryptBlocks(plaintext, data)
		n := int(plaintext[len(plaintext)-1])
		if n == 0 || n > aes.BlockSize || !bytes.HasSuffix(plaintext, bytes.Repeat([]byte{byte(n)}, n)) {
			return nil, failed
		}
		return plaintext[:len(plaintext)-n], nil
	case "AES-CTR":
		return cryptCTR(a, block, data)
	case "AES-KW":
		return unwrapKey(block, data)
	}
	return nil, errUnsupported(a.Name)
}

func blockOf(key *Key) (cipher.Block, error) {
	secret, ok := key.material.([]byte)
	if !ok {
		return nil, errOperation("The key cannot encrypt.")
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return block, nil
}

// gcm returns an AES-GCM cipher with the algorithm's IV and tag sizes. Package cipher allows one of
// the two sizes to be non-standard, but not both.
func gcm(a Algorithm, block cipher.Block) (cipher.AEAD, error) {
	tag := a.Length / 8
	tag = cmp.Or(tag, 16)
	var aead cipher.AEAD
	var err error
	switch {
	case len(a.IV) == 0:
		return nil, errOperation("AES-GCM needs an iv.")
	case tag == 16:
		aead, err = cipher.NewGCMWithNonceSize(block, len(a.IV))
	case len(a.IV) == 12:
		aead, err = cipher.NewGCMWithTagSize(block, tag)
	default:
		return nil, errUnsupported("AES-GCM with both a non-standard iv length and a non-standard tag length")
	}
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return aead, nil
}

// cryptCTR applies AES-CTR. Only the low a.Length bits of the counter block are incremented, and
// they wrap around to 0.
func cryptCTR(a Algorithm, block cipher.Block, data []byte) ([]byte, error) {
	if len(a.IV) != aes.BlockSize || a.Length < 1 || a.Length > 128 {
		return nil, errOperation("AES-CTR needs a counter of 16 bytes and a length of 1 to 128 bits.")
	}
	size := new(big.Int).Lsh(big.NewInt(1), uint(a.Length))
	value := new(big.Int).SetBytes(a.IV)
	left := new(big.Int).Sub(size, new(big.Int).Mod(value, size)) // blocks until the counter wraps
	blocks := big.NewInt(int64((len(data) + aes.BlockSize - 1) / aes.BlockSize))
	if blocks.Cmp(size) > 0 {
		return nil, errOperation("AES-CTR: the counter is too short for this amount of data.")
	}
	out := make([]byte, len(data))
	first := len(data)
	if blocks.Cmp(left) > 0 {
		first = int(left.Int64()) * aes.BlockSize
	}
	cipher.NewCTR(block, a.IV).XORKeyStream(out[:first], data[:first])
	if first < len(data) {
		again := new(big.Int).Sub(value, new(big.Int).Mod(value, size)).FillBytes(make([]byte, aes.BlockSize))
		cipher.NewCTR(block, again).XORKeyStream(out[first:], data[first:])
	}
	return out, nil
}

// wrapKey implements AES key wrap (RFC 3394).
func wrapKey(block cipher.Block, key []byte) ([]byte, error) {
	if len(key)%8 != 0 || len(key) < 16 {
		return nil, errOperation("AES-KW input must be a multiple of 8 bytes and at least 16 bytes long.")
	}
	out := append(bytes.Repeat([]byte{0xA6}, 8), key...)
	n := len(key) / 8
	b := make([]byte, aes.BlockSize)
	for t := 1; t <= 6*n; t++ {
		r := out[8*((t-1)%n+1):][:8]
		copy(b, out[:8])
		copy(b[8:], r)
		block.Encrypt(b, b)
		binary.BigEndian.PutUint64(out, binary.BigEndian.Uint64(b)^uint64(t))
		copy(r, b[8:])
	}
	return out, nil
}

func unwrapKey(block cipher.Block, data []byte) ([]byte, error) {
	if len(data)%8 != 0 || len(data) < 24 {
		return nil, errOperation("The wrapped key has an invalid length.")
	}
	out := bytes.Clone(data)
	n := len(data)/8 - 1
	b := make([]byte, aes.BlockSize)
	for t := 6 * n; t > 0; t-- {
		r := out[8*((t-1)%n+1):][:8]
		binary.BigEndian.PutUint64(b, binary.BigEndian.Uint64(out)^uint64(t))
		copy(b[8:], r)
		block.Decrypt(b, b)
		copy(out, b[:8])
		copy(r, b[8:])
	}
	if subtle.ConstantTimeCompare(out[:8], bytes.Repeat([]byte{0xA6}, 8)) != 1 {
		return nil, errOperation("The wrapped key is corrupt, or the unwrapping key is wrong.")
	}
	return out[8:], nil
}
