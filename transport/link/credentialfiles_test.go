package link

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"testing"
	"time"
)

// A truncated file must never parse.
func FuzzParseAuthorities(f *testing.F) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Unix(1<<32, 0)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		f.Fatal(err)
	}
	one := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	f.Add(string(one))
	f.Add("a comment\n" + string(one) + string(one))
	f.Add(string(one) + string(one[:len(one)/2]))
	f.Add(string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
	f.Fuzz(func(t *testing.T, text string) {
		pool, err := parseAuthorities(text)
		if (pool == nil) != (err != nil) {
			t.Fatalf("parseAuthorities(%q) = %v, %v", text, pool, err)
		}
		if err != nil {
			return
		}
		if pool.Equal(x509.NewCertPool()) {
			t.Errorf("parseAuthorities(%q) has none, and no error", text)
		}
		if _, err := parseAuthorities(text + "\n" + string(one[:len(one)/2])); err == nil {
			t.Errorf("parseAuthorities(%q and half a certificate) has no error", text)
		}
	})
}
