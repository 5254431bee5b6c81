package reload

import (
	"crypto/tls"
	"fmt"
)

// Certificate is a server's certificate chain and private key.
type Certificate = Files[tls.Certificate]

// LoadCertificate reads a PEM certificate chain and its private key. An expired certificate is
// accepted, so that a missed renewal does not also keep a replica of the data from starting.
func LoadCertificate(name, certFile, keyFile string) (*Certificate, error) {
	return Load(name, func(contents []string) (*tls.Certificate, error) {
		certificate, err := tls.X509KeyPair([]byte(contents[0]), []byte(contents[1]))
		if err != nil {
			return nil, fmt.Errorf("transport: load %s: %w", name, err)
		}
		return &certificate, nil
	}, certFile, keyFile)
}

// ServerTLS returns a configuration that presents the newest version of c in each handshake, or nil
// if c is nil. It offers HTTP/1.1 over TLS 1.3, and over TLS 1.2 with forward secrecy and AEAD
// ciphers.
func ServerTLS(c *Certificate) *tls.Config {
	if c == nil {
		return nil
	}
	return &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.Get(), nil },
		NextProtos:     []string{"http/1.1"},
		MinVersion:     tls.VersionTLS12,
		CipherSuites: []uint16{
			tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
			tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
			tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
		},
	}
}
