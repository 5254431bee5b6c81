package webcrypto

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"
)

func unhex(t *testing.T, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// The test vectors are from the specifications of the algorithms.
func TestKnownAnswers(t *testing.T) {
	secret := func(s string) *Key { return secretKey(unhex(t, s)) }
	nist := "6bc1bee22e409f96e93d7e117393172aae2d8a571e03ac9c9eb76fac45af8e51"
	for _, test := range []struct {
		name string
		got  func() ([]byte, error)
		want string
	}{
		{"SHA-256, FIPS 180", func() ([]byte, error) { return Digest("SHA-256", []byte("abc")) }, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"},
		{"HMAC, RFC 4231 case 2", func() ([]byte, error) {
			return Sign(Algorithm{Name: "HMAC", Hash: "SHA-256"}, secretKey([]byte("Jefe")), []byte("what do ya want for nothing?"))
		}, "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"},
		{"HKDF, RFC 5869 case 1", func() ([]byte, error) {
			a := Algorithm{Name: "HKDF", Hash: "SHA-256", Salt: unhex(t, "000102030405060708090a0b0c"), Data: unhex(t, "f0f1f2f3f4f5f6f7f8f9")}
			return DeriveBits(a, secret("0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b"), 336)
		}, "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865"},
		{"PBKDF2, RFC 6070 case 2", func() ([]byte, error) {
			return DeriveBits(Algorithm{Name: "PBKDF2", Hash: "SHA-1", Salt: []byte("salt"), Iterations: 2}, secretKey([]byte("password")), 160)
		}, "ea6c014dc72d6f8ccd1ed92ace1d41f0d8de8957"},
		{"AES-KW, RFC 3394 4.1", func() ([]byte, error) {
			return Encrypt(Algorithm{Name: "AES-KW"}, secret("000102030405060708090a0b0c0d0e0f"), unhex(t, "00112233445566778899aabbccddeeff"))
		}, "1fa68b0a8112b447aef34bd8fb5a7b829d3e862371d2cfe5"},
		{"AES-CTR, SP 800-38A F.5.1", func() ([]byte, error) {
			a := Algorithm{Name: "AES-CTR", IV: unhex(t, "f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff"), Length: 128}
			return Encrypt(a, secret("2b7e151628aed2a6abf7158809cf4f3c"), unhex(t, nist))
		}, "874d6191b620e3261bef6864990db6ce9806f66b7970fdff8617187bb9fffdff"},
		{"AES-GCM, test case 2", func() ([]byte, error) {
			return Encrypt(Algorithm{Name: "AES-GCM", IV: make([]byte, 12)}, secretKey(make([]byte, 16)), make([]byte, 16))
		}, "0388dace60b6a392f328c2b971b2fe78ab6e47d42cec13bdf53a67b21257bddf"},
	} {
		got, err := test.got()
		if err != nil || hex.EncodeToString(got) != test.want {
			t.Errorf("%s: %x, %v, want %s", test.name, got, err, test.want)
		}
	}
}

// The counter wraps to 0 without carrying into the nonce.
func TestCounterWraps(t *testing.T) {
	key := secretKey(make([]byte, 16))
	last := bytes.Repeat([]byte{0xFF}, 16)
	both, err := Encrypt(Algorithm{Name: "AES-CTR", IV: last, Length: 8}, key, make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}
	next, err := Encrypt(Algorithm{Name: "AES-CTR", IV: append(bytes.Repeat([]byte{0xFF}, 15), 0), Length: 8}, key, make([]byte, 16))
	if err != nil || !bytes.Equal(both[16:], next) {
		t.Errorf("the second block is %x, want %x, %v", both[16:], next, err)
	}
	if _, err := Encrypt(Algorithm{Name: "AES-CTR", IV: last, Length: 1}, key, make([]byte, 48)); err == nil {
		t.Error("encrypting 3 blocks with a 1-bit counter succeeded, which reuses the key stream")
	}
}

// algorithms returns one algorithm for each type of key.
func algorithms() map[string]Algorithm {
	return map[string]Algorithm{
		"HMAC":              {Name: "HMAC", Hash: "SHA-256"},
		"AES-GCM":           {Name: "AES-GCM", Length: 256},
		"RSASSA-PKCS1-v1_5": {Name: "RSASSA-PKCS1-v1_5", Hash: "SHA-256", Length: 2048},
		"ECDSA":             {Name: "ECDSA", Hash: "SHA-384", Curve: "P-521"},
		"ECDH":              {Name: "ECDH", Curve: "P-256"},
		"Ed25519":           {Name: "Ed25519"},
		"X25519":            {Name: "X25519"},
	}
}

func TestKeyExportRoundTrip(t *testing.T) {
	for name, a := range algorithms() {
		key, public, err := Generate(a)
		if err != nil {
			t.Fatalf("Generate(%s): %v", name, err)
		}
		for _, k := range []*Key{key, public} {
			for _, format := range []string{"raw", "jwk", "spki", "pkcs8"} {
				if k == nil || format == "raw" && name == "RSASSA-PKCS1-v1_5" {
					continue
				}
				data, err := Export(format, a, k)
				possible := format == "jwk" || map[string]string{"secret": "raw", "public": "raw spki", "private": "pkcs8"}[k.Kind] == format ||
					k.Kind == "public" && format != "pkcs8"
				if (err == nil) != possible {
					t.Errorf("Export(%s, %s %s): %v, want possible %v", format, k.Kind, name, err, possible)
				}
				if err != nil {
					continue
				}
				back, err := Import(format, a, data)
				if err != nil {
					t.Errorf("Import(%s, %s %s): %v", format, k.Kind, name, err)
					continue
				}
				again, err := Export(format, a, back)
				if err != nil || !bytes.Equal(data, again) || back.Kind != k.Kind {
					t.Errorf("%s %s key changed in a round trip through %s: %v", k.Kind, name, format, err)
				}
			}
		}
	}
}

func TestSignatures(t *testing.T) {
	all := algorithms()
	all["RSA-PSS"] = Algorithm{Name: "RSA-PSS", Hash: "SHA-256", Length: 2048, SaltLength: 32}
	for _, name := range []string{"HMAC", "RSASSA-PKCS1-v1_5", "RSA-PSS", "ECDSA", "Ed25519"} {
		a := all[name]
		key, public, err := Generate(a)
		if err != nil {
			t.Fatal(err)
		}
		if public == nil {
			public = key
		}
		signature, err := Sign(a, key, []byte("text"))
		if err != nil {
			t.Fatalf("Sign(%s): %v", name, err)
		}
		if ok, err := Verify(a, public, signature, []byte("text")); !ok || err != nil {
			t.Errorf("Verify(%s) = %v, %v, want true", name, ok, err)
		}
		if ok, _ := Verify(a, public, signature, []byte("test")); ok {
			t.Errorf("Verify(%s) of another text = true, want false", name)
		}
	}
}

func TestKeyAgreement(t *testing.T) {
	for _, name := range []string{"ECDH", "X25519"} {
		a := algorithms()[name]
		one, onePublic, err := Generate(a)
		if err != nil {
			t.Fatal(err)
		}
		two, twoPublic, err := Generate(a)
		if err != nil {
			t.Fatal(err)
		}
		a.Public = twoPublic
		first, err := DeriveBits(a, one, 0)
		if err != nil {
			t.Fatal(err)
		}
		a.Public = onePublic
		second, err := DeriveBits(a, two, 256)
		if err != nil || !bytes.Equal(first, second) {
			t.Errorf("%s: the two secrets differ: %v", name, err)
		}
	}
}

func TestDecryptRejectsTampering(t *testing.T) {
	oaep := Algorithm{Name: "RSA-OAEP", Hash: "SHA-256", Length: 2048}
	private, public, err := Generate(oaep)
	if err != nil {
		t.Fatal(err)
	}
	aes := secretKey(make([]byte, 32))
	for _, test := range []struct {
		a         Algorithm
		seal, key *Key
	}{
		{Algorithm{Name: "AES-GCM", IV: make([]byte, 12), Data: []byte("about")}, aes, aes},
		{Algorithm{Name: "AES-GCM", IV: make([]byte, 12), Length: 96}, aes, aes},
		{Algorithm{Name: "AES-KW"}, aes, aes},
		{oaep, public, private},
	} {
		text := []byte("sixteen letters!")
		ciphertext, err := Encrypt(test.a, test.seal, text)
		if err != nil {
			t.Fatalf("Encrypt(%s): %v", test.a.Name, err)
		}
		if plaintext, err := Decrypt(test.a, test.key, ciphertext); err != nil || !bytes.Equal(plaintext, text) {
			t.Errorf("Decrypt(%s) = %q, %v, want %q", test.a.Name, plaintext, err, text)
		}
		ciphertext[3] ^= 1
		known := (*Error)(nil)
		if _, err := Decrypt(test.a, test.key, ciphertext); !errors.As(err, &known) || known.Name != "OperationError" {
			t.Errorf("Decrypt(%s) of an altered text: %v, want an OperationError", test.a.Name, err)
		}
	}
}

func FuzzImport(f *testing.F) {
	for name, a := range algorithms() {
		key, _, err := Generate(a)
		if err != nil {
			f.Fatal(err)
		}
		data, err := Export("jwk", a, key)
		if err != nil {
			f.Fatal(err)
		}
		f.Add("jwk", name, data)
	}
	f.Fuzz(func(t *testing.T, format, name string, data []byte) {
		a := algorithms()[name]
		key, err := Import(format, a, data)
		if err != nil {
			return
		}
		if _, err := Export("jwk", a, key); err != nil {
			t.Errorf("Export() after Import() = %v", err)
		}
	})
}
