package webcrypto

import (
	"bytes"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"math/big"
)

// Sign returns the signature of data. An ECDSA signature is r followed by s, each padded to the
// size of the curve.
func Sign(a Algorithm, key *Key, data []byte) ([]byte, error) {
	var signature []byte
	var err error
	switch private := key.material.(type) {
	case []byte:
		return HMAC(a.Hash, private, data)
	case ed25519.PrivateKey:
		return ed25519.Sign(private, data), nil
	case *rsa.PrivateKey:
		id, digest, inputErr := digestFor(a, data)
		if inputErr != nil {
			return nil, inputErr
		}
		if a.Name == "RSA-PSS" {
			return signPSS(private, id, digest, a.SaltLength)
		}
		signature, err = rsa.SignPKCS1v15(nil, private, id, digest)
	case *ecdsa.PrivateKey:
		_, digest, inputErr := digestFor(a, data)
		if inputErr != nil {
			return nil, inputErr
		}
		var r, s *big.Int
		if r, s, err = ecdsa.Sign(rand.Reader, private, digest); err == nil {
			size := (private.Curve.Params().BitSize + 7) / 8
			signature = append(r.FillBytes(make([]byte, size)), s.FillBytes(make([]byte, size))...)
		}
	default:
		return nil, errUnsupported(a.Name)
	}
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return signature, nil
}

func digestFor(a Algorithm, data []byte) (crypto.Hash, []byte, error) {
	id, _, err := hashOf(a.Hash)
	if err != nil {
		return 0, nil, err
	}
	digest, err := Digest(a.Hash, data)
	return id, digest, err
}

// signPSS signs with a salt of exactly saltLength bytes. Package rsa allocates the salt before it
// checks the length, and cannot sign with an empty one. It exports no raw private key operation
// either, and one made with math/big would leak the key through its timing.
func signPSS(key *rsa.PrivateKey, id crypto.Hash, digest []byte, saltLength int) ([]byte, error) {
	switch {
	case saltLength == 0:
		return nil, &Error{"NotSupportedError", "Holdfast cannot make RSA-PSS signatures with a saltLength of 0. " +
			"Use a positive saltLength, such as the length of the hash."}
	case saltLength < 0 || saltLength > key.Size():
		return nil, errOperation("The saltLength does not fit the key.")
	}
	signature, err := rsa.SignPSS(rand.Reader, key, id, digest, &rsa.PSSOptions{SaltLength: saltLength})
	if err != nil {
		return nil, errOperation(err.Error())
	}
	return signature, nil
}

// verifyPSS reports whether signature is valid and has a salt of exactly saltLength bytes.
func verifyPSS(key *rsa.PublicKey, id crypto.Hash, digest, signature []byte, saltLength int) bool {
	if saltLength < 0 || saltLength > key.Size() || rsa.VerifyPSS(key, id, digest, signature, &rsa.PSSOptions{SaltLength: saltLength}) != nil {
		return false
	}
	if saltLength > 0 {
		return true
	}
	// To package rsa, 0 means any length. The encoded message ends with the hash of eight zeros, the
	// digest and the salt, and then 0xBC (RFC 8017, section 9.1.1).
	h := id.New()
	h.Write(append(make([]byte, 8), digest...))
	encoded := new(big.Int).Exp(new(big.Int).SetBytes(signature), big.NewInt(int64(key.E)), key.N)
	return bytes.HasSuffix(encoded.FillBytes(make([]byte, key.Size())), append(h.Sum(nil), 0xBC))
}

// Verify reports whether signature is valid for data.
func Verify(a Algorithm, key *Key, signature, data []byte) (bool, error) {
	switch public := key.material.(type) {
	case []byte:
		want, err := HMAC(a.Hash, public, data)
		return hmac.Equal(want, signature), err
	case ed25519.PublicKey:
		return ed25519.Verify(public, data, signature), nil
	case *rsa.PublicKey:
		id, digest, err := digestFor(a, data)
		if err != nil {
			return false, err
		}
		if a.Name == "RSA-PSS" {
			return verifyPSS(public, id, digest, signature, a.SaltLength), nil
		}
		return rsa.VerifyPKCS1v15(public, id, digest, signature) == nil, nil
	case *ecdsa.PublicKey:
		_, digest, err := digestFor(a, data)
		size := (public.Curve.Params().BitSize + 7) / 8
		if err != nil || len(signature) != 2*size {
			return false, err
		}
		r, s := new(big.Int).SetBytes(signature[:size]), new(big.Int).SetBytes(signature[size:])
		return ecdsa.Verify(public, digest, r, s), nil
	}
	return false, errUnsupported(a.Name)
}

// sharedSecret returns the first size bytes of the ECDH secret, or all of it if size is 0.
func sharedSecret(a Algorithm, key *Key, size int) ([]byte, error) {
	var secret []byte
	private, public, err := ecdhKeys(key, a.Public)
	if err == nil {
		secret, err = private.ECDH(public)
	}
	if err != nil {
		return nil, errOperation(err.Error())
	}
	if size > len(secret) {
		return nil, errOperation("The requested length exceeds that of the shared secret.")
	}
	if size > 0 {
		secret = secret[:size]
	}
	return secret, nil
}

func ecdhKeys(key, other *Key) (private *ecdh.PrivateKey, public *ecdh.PublicKey, err error) {
	if other == nil {
		return nil, nil, errData("no public key")
	}
	switch k := key.material.(type) {
	case *ecdh.PrivateKey:
		private = k
	case *ecdsa.PrivateKey:
		private, err = k.ECDH()
	default:
		return nil, nil, errData("the key is not private")
	}
	if err != nil {
		return nil, nil, err
	}
	switch k := other.material.(type) {
	case *ecdh.PublicKey:
		return private, k, nil
	case *ecdsa.PublicKey:
		public, err = k.ECDH()
		return private, public, err
	}
	return nil, nil, errData("the other key is not public")
}
