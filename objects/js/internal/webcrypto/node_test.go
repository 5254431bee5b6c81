package webcrypto

import (
	"bytes"
	"crypto/aes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

func TestDerivationLimits(t *testing.T) {
	for name, derive := range map[string]func() ([]byte, error){
		"PBKDF2 iterations": func() ([]byte, error) { return PBKDF2("SHA-1", nil, nil, maxDerivationWork+1, 20) },
		"PBKDF2 blocks":     func() ([]byte, error) { return PBKDF2("SHA-1", nil, nil, maxDerivationWork, 21) },
		"HKDF output":       func() ([]byte, error) { return HKDF("SHA-1", nil, nil, nil, 255*20+1) },
		"PBKDF2 salt":       func() ([]byte, error) { return PBKDF2("SHA-1", nil, make([]byte, 16<<10), 1, 1<<20) },
		"HKDF info":         func() ([]byte, error) { return HKDF("SHA-1", nil, nil, make([]byte, 3<<20), 255*20) },
		"scrypt salt":       func() ([]byte, error) { return Scrypt(nil, make([]byte, 1<<18), 2, 1<<10, 1, 16) },
		"scrypt output":     func() ([]byte, error) { return Scrypt(nil, nil, 2, 1<<10, 1, 1<<20) },
		"Web Crypto PBKDF2": func() ([]byte, error) {
			return DeriveBits(Algorithm{Name: "PBKDF2", Hash: "SHA-1", Iterations: maxDerivationWork}, secretKey(nil), 8*21)
		},
		"scrypt memory": func() ([]byte, error) { return Scrypt(nil, nil, 1<<18, 8, 1, 16) },
		"scrypt work":   func() ([]byte, error) { return Scrypt(nil, nil, 1<<17, 8, 5, 16) },
		"scrypt blocks": func() ([]byte, error) { return Scrypt(nil, nil, 2, 1<<10, 2, 16) },
		"scrypt zero":   func() ([]byte, error) { return Scrypt(nil, nil, 2, 0, 0, 16) },
	} {
		if _, err := derive(); err == nil {
			t.Errorf("%s: the derivation succeeded, want an error", name)
		}
	}
}

func TestPSSSaltLength(t *testing.T) {
	private, public, err := Generate(Algorithm{Name: "RSA-PSS", Length: 2048})
	if err != nil {
		t.Fatal(err)
	}
	salted, err := Scheme{Hash: "SHA-256", PSS: true, SaltLength: saltOfHashLength}.Sign(private, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, length := range []int{-3, 0, 32, 256, 1 << 40, math.MaxInt} {
		a, s := Algorithm{Name: "RSA-PSS", Hash: "SHA-256", SaltLength: length}, Scheme{Hash: "SHA-256", PSS: true, SaltLength: length}
		_, webErr := Sign(a, private, nil)
		_, nodeErr := s.Sign(private, nil)
		webValid, _ := Verify(a, public, salted, nil)
		nodeValid, _ := s.Verify(public, salted, nil)
		if want := length == 32; (webErr == nil) != want || (nodeErr == nil) != want || webValid != want || nodeValid != want {
			t.Errorf("saltLength %d: signing returned %v and %v, and verifying %t and %t", length, webErr, nodeErr, webValid, nodeValid)
		}
		if length == 0 && !strings.Contains(fmt.Sprint(nodeErr), "Use a positive saltLength") {
			t.Errorf("saltLength 0: signing returned %v, want advice", nodeErr)
		}
	}
}

// OpenSSL made the signature, with an empty salt.
func TestPSSVerifiesEmptySalt(t *testing.T) {
	public, err := ParseKey("pem", []byte(`-----BEGIN PUBLIC KEY-----
MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQCbylOPftIH+8ngR67GKv283r4o
xIlgB8mcU2RRckkvpTx/ncPUhPbsJMYH1RtueaMB4j0fIJRrVd8fcr4gbxhqHGH2
MqE/QKoYTzhENVLBa6Guq48iV7cD1Q12TiqhpfN8Ffss7VSUQ0hZDRRi4fTafoeL
a5kfAkDMz5ykdgeqKwIDAQAB
-----END PUBLIC KEY-----`))
	if err != nil {
		t.Fatal(err)
	}
	signature, err := base64.StdEncoding.DecodeString(`lcTCSK7TnnJVJYUE0jOXzRj2LGFL/rOptlWFCtQoLC8PKF9bv5K0VT6NkHKcFtCy
6H+pIpngKiM/AyXLpsQIAr0wTeI8D+H670SJxAFBXZ30jNB5olTeRM+IRem9Svgj
2NNnvNDnMZ1GOWQ5UHJGhFBWexjcN4jckssHn7bGgoY=`)
	if err != nil {
		t.Fatal(err)
	}
	if valid, err := Verify(Algorithm{Name: "RSA-PSS", Hash: "SHA-256"}, public, signature, []byte("text")); !valid || err != nil {
		t.Errorf("Verify() = %t, %v, want true", valid, err)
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
