package webcrypto

import (
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
)

// Key is a symmetric key or one half of a key pair.
type Key struct {
	// Kind is "secret", "public" or "private".
	Kind string
	// Bits is the length of a secret key or an RSA modulus.
	Bits int

	// material is []byte, or a key of crypto/rsa, ecdsa, ed25519 or ecdh (X25519 only).
	material any
}

func secretKey(b []byte) *Key { return &Key{Kind: "secret", Bits: 8 * len(b), material: b} }

// newKey wraps an asymmetric key. It returns nil for an unsupported type.
func newKey(material any) *Key {
	switch k := material.(type) {
	case *rsa.PublicKey:
		return &Key{Kind: "public", Bits: k.N.BitLen(), material: k}
	case *rsa.PrivateKey:
		return &Key{Kind: "private", Bits: k.N.BitLen(), material: k}
	case *ecdsa.PublicKey, ed25519.PublicKey, *ecdh.PublicKey:
		return &Key{Kind: "public", material: k}
	case *ecdsa.PrivateKey, ed25519.PrivateKey, *ecdh.PrivateKey:
		return &Key{Kind: "private", material: k}
	}
	return nil
}

// Public returns the public key of a private key, and otherwise k.
func (k *Key) Public() *Key {
	switch private := k.material.(type) {
	case *rsa.PrivateKey:
		return newKey(&private.PublicKey)
	case *ecdsa.PrivateKey:
		return newKey(&private.PublicKey)
	case ed25519.PrivateKey:
		return newKey(private.Public().(ed25519.PublicKey)) //nolint:errcheck // the type is documented
	case *ecdh.PrivateKey:
		return newKey(private.PublicKey())
	}
	return k
}

func curveOf(name string) (elliptic.Curve, error) {
	switch name {
	case "P-256":
		return elliptic.P256(), nil
	case "P-384":
		return elliptic.P384(), nil
	case "P-521":
		return elliptic.P521(), nil
	}
	return nil, errUnsupported("curve " + name)
}

// Generate returns a new private key and its public key. For a symmetric algorithm, key is the
// secret key and public is nil.
func Generate(a Algorithm) (key, public *Key, err error) {
	var private any
	switch a.Name {
	case "HMAC":
		return generateSecret(a, macBits(a))
	case "AES-GCM", "AES-CBC", "AES-CTR", "AES-KW":
		if a.Length != 128 && a.Length != 192 && a.Length != 256 {
			return nil, nil, errOperation("AES key length must be 128, 192, or 256 bits.")
		}
		return generateSecret(a, a.Length)
	case "RSASSA-PKCS1-v1_5", "RSA-PSS", "RSA-OAEP":
		if a.Length < 2048 || a.Length > 4096 || a.Length%8 != 0 {
			return nil, nil, errOperation("modulusLength must be 2048 to 4096 and a multiple of 8.")
		}
		private, err = rsa.GenerateKey(rand.Reader, a.Length)
	case "ECDSA", "ECDH":
		curve, unknown := curveOf(a.Curve)
		if unknown != nil {
			return nil, nil, unknown
		}
		private, err = ecdsa.GenerateKey(curve, rand.Reader)
	case "Ed25519":
		_, private, err = ed25519.GenerateKey(rand.Reader)
	case "X25519":
		private, err = ecdh.X25519().GenerateKey(rand.Reader)
	default:
		return nil, nil, errUnsupported(a.Name)
	}
	if err != nil {
		return nil, nil, errOperation(err.Error())
	}
	key = newKey(private)
	return key, key.Public(), nil
}

func generateSecret(a Algorithm, bits int) (key, public *Key, err error) {
	if _, _, err := hashOf(a.Hash); a.Name == "HMAC" && err != nil {
		return nil, nil, err
	}
	if bits <= 0 || bits%8 != 0 || bits > 1<<16 {
		return nil, nil, errOperation("The key's length must be a multiple of 8, and at most 65,536 bits.")
	}
	b := make([]byte, bits/8)
	_, _ = rand.Read(b) // it never fails
	return secretKey(b), nil, nil
}

// macBits returns the length of an HMAC key, which defaults to the hash's block size.
func macBits(a Algorithm) int {
	if a.Length > 0 {
		return a.Length
	}
	if a.Hash == "SHA-384" || a.Hash == "SHA-512" {
		return 1024
	}
	return 512
}

// Algorithm is an algorithm name with parameters. The name determines which fields are used.
type Algorithm struct {
	Name  string // such as AES-GCM
	Hash  string // such as SHA-256
	Curve string // such as P-256
	IV    []byte // the initialization vector, or the counter block for AES-CTR
	Data  []byte // additional data of AES-GCM, label of RSA-OAEP, info of HKDF
	Salt  []byte
	// Length is the size in bits of a key, an AES-CTR counter or an AES-GCM tag. Zero selects the
	// default.
	Length     int
	Iterations int // used by PBKDF2
	SaltLength int // used by RSA-PSS; in bytes
	Public     *Key
}

// Error is a failure that is reported to JavaScript as the DOMException called Name.
type Error struct{ Name, Message string }

func (e *Error) Error() string { return e.Message }

func errOperation(message string) error { return &Error{"OperationError", message} }
func errData(message string) error      { return &Error{"DataError", message} }
func errUnsupported(what string) error {
	return &Error{"NotSupportedError", "Unrecognized or unimplemented algorithm: " + what}
}
