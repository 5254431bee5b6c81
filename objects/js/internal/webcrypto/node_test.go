package webcrypto

import (
	"bytes"
	"crypto/aes"
	"encoding/binary"
	"math"
	"slices"
	"testing"
)

func TestDerivationLimits(t *testing.T) {
	for name, derive := range map[string]func() ([]byte, error){
		"PBKDF2 iterations": func() ([]byte, error) { return PBKDF2("SHA-1", nil, nil, maxPBKDF2Work+1, 20) },
		"PBKDF2 blocks":     func() ([]byte, error) { return PBKDF2("SHA-1", nil, nil, maxPBKDF2Work, 21) },
		"HKDF output":       func() ([]byte, error) { return HKDF("SHA-1", nil, nil, nil, 255*20+1) },
		"scrypt memory":     func() ([]byte, error) { return Scrypt(nil, nil, 1<<18, 8, 1, 16) },
		"scrypt work":       func() ([]byte, error) { return Scrypt(nil, nil, 1<<17, 8, 5, 16) },
		"scrypt blocks":     func() ([]byte, error) { return Scrypt(nil, nil, 2, 1<<10, 2, 16) },
		"scrypt zero":       func() ([]byte, error) { return Scrypt(nil, nil, 2, 0, 0, 16) },
	} {
		if _, err := derive(); err == nil {
			t.Errorf("%s: the derivation succeeded, want an error", name)
		}
	}
}

// With an IV that is not 12 bytes long, GCM's 32-bit counter starts anywhere and can wrap around.
func TestGCMTransformMatchesSeal(t *testing.T) {
	key, plaintext := make([]byte, 16), make([]byte, 1<<20)
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	a := Algorithm{Name: "AES-GCM", IV: make([]byte, 16)}
	aead, err := gcm(a, block)
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(0); ; i++ { // about one IV in 65,536 wraps within the plaintext
		binary.BigEndian.PutUint64(a.IV, i)
		counter := aead.Seal(nil, a.IV, plaintext[:aes.BlockSize], nil)
		block.Decrypt(counter, counter)
		if binary.BigEndian.Uint32(counter[12:]) > math.MaxUint32-uint32(len(plaintext)/aes.BlockSize-100) {
			break
		}
	}
	want := aead.Seal(nil, a.IV, plaintext, nil)[:len(plaintext)]
	transform, err := NewTransform("gcm", key, a.IV, false)
	if err != nil {
		t.Fatal(err)
	}
	for chunk := range slices.Chunk(plaintext, 1000) {
		if err := transform(chunk); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(plaintext, want) {
		t.Error("the ciphertext differs from that of Seal")
	}
}

// A key that ParseKey accepts survives a round trip through each encoding that applies to it.
func FuzzParseKey(f *testing.F) {
	for _, a := range []Algorithm{{Name: "ECDSA", Curve: "P-256"}, {Name: "Ed25519"}, {Name: "X25519"}} {
		private, public, err := Generate(a)
		if err != nil {
			f.Fatal(err)
		}
		for key, encoding := range map[*Key]string{private: "pkcs8", public: "spki"} {
			der, err := MarshalKey(key, encoding, false)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(der)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, format := range []string{"der", "pem", "jwk"} {
			key, err := ParseKey(format, data)
			if err != nil {
				continue
			}
			for _, encoding := range []string{"spki", "pkcs8", "sec1"} {
				text, err := MarshalKey(key, encoding, true)
				if err != nil || key.Details().Algorithm == "rsa" { // a JWK can hold numbers that package x509 rejects
					continue
				}
				if again, err := ParseKey("pem", text); err != nil || again.Kind != key.Kind || again.Details() != key.Details() {
					t.Errorf("ParseKey(%s) = %+v, %v, want %+v", text, again, err, key)
				}
			}
		}
	})
}
