package link

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"math/big"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/transport/reload"
)

// MinClusterKeyBytes is the minimum length of a cluster key. Derived keys have this length too.
const MinClusterKeyBytes = 32

// certificateHost is the DNS name in every derived certificate. A certificate proves that a node
// belongs to the cluster, but does not identify the node.
const certificateHost = "node.holdfast.internal"

// Credentials authenticate a node to its peers.
type Credentials struct {
	files     CredentialFiles            // zero if the credentials never change
	source    *reload.Files[keyMaterial] // nil if the credentials never change
	changed   func(keys [][]byte) error  // optional; see OnGossipKeys
	reencrypt func() error               // see OnRotation; may be nil

	current atomic.Pointer[keyMaterial]
}

// keyMaterial is an immutable version of the credentials.
type keyMaterial struct {
	server          *tls.Config
	client          *tls.Config
	gossip          [][]byte // one 32-byte key per cluster key; the first is used for encryption
	issued, expires time.Time
}

// NewCredentials derives a certificate authority from the cluster key, and issues this process a
// certificate for mutual TLS 1.3. The key is never transmitted or included in errors.
func NewCredentials(clusterKey []byte) (*Credentials, error) {
	credentials, err := deriveKeyMaterial(clusterKey)
	if err != nil {
		return nil, err
	}
	k := &Credentials{}
	k.current.Store(credentials)
	return k, nil
}

// deriveKeyMaterial derives a trusted CA from each key. The first CA signs this node's certificate.
func deriveKeyMaterial(content []byte) (*keyMaterial, error) {
	keys, err := parseClusterKeys(content)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	var first *x509.Certificate
	var signer ed25519.PrivateKey
	var gossip [][]byte
	for _, key := range keys {
		authority, authorityKey, err := deriveAuthority(key)
		if err != nil {
			return nil, err
		}
		pool.AddCert(authority)
		if first == nil {
			first, signer = authority, authorityKey
		}
		derived, err := hkdf.Key(sha256.New, key, nil, "holdfast gossip", gossipKeyBytes)
		if err != nil {
			return nil, fmt.Errorf("transport: derive gossip key: %w", err)
		}
		gossip = append(gossip, derived)
	}
	_, leafKey, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("transport: generate peer key: %w", err)
	}
	leaf, err := makeCertificate(first, leafKey, signer)
	if err != nil {
		return nil, err
	}
	certificate := tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: leafKey, Leaf: leaf}
	credentials := newKeyMaterial(certificate, pool, certificateHost)
	credentials.gossip = gossip
	return credentials, nil
}

// deriveAuthority derives a CA deterministically from a cluster key.
func deriveAuthority(clusterKey []byte) (*x509.Certificate, ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, clusterKey, nil, "holdfast link authority", ed25519.SeedSize)
	if err != nil {
		return nil, nil, fmt.Errorf("transport: derive peer CA: %w", err)
	}
	key := ed25519.NewKeyFromSeed(seed)
	authority, err := makeCertificate(nil, key, key)
	return authority, key, err
}

const (
	// gossipKeyBytes is the key size of AES-256.
	gossipKeyBytes = 32
	// wrappedLine is the line length at which the base64 command wraps its output.
	wrappedLine = 76
)

// parseClusterKeys parses a key file, which holds one key or, during a key rotation, two keys on
// separate lines. If a line is too short or looks like wrapped base64, the whole file is one key.
func parseClusterKeys(content []byte) ([][]byte, error) {
	content = bytes.TrimSpace(content)
	if len(content) < MinClusterKeyBytes {
		return nil, fmt.Errorf("transport: the cluster key has %d bytes, want at least %d", len(content), MinClusterKeyBytes)
	}
	first, second, two := bytes.Cut(content, []byte("\n"))
	first, second = bytes.TrimSpace(first), bytes.TrimSpace(second)
	if !two || len(first) == wrappedLine || len(first) < MinClusterKeyBytes || len(second) < MinClusterKeyBytes ||
		bytes.ContainsRune(second, '\n') {
		return [][]byte{content}, nil
	}
	return [][]byte{first, second}, nil
}

// GossipKeys returns the 32-byte gossip keys, primary first, or nil if there is no cluster key.
func (k *Credentials) GossipKeys() [][]byte { return k.current.Load().gossip }

// Derive derives one 32-byte key from each cluster key, using purpose as the label. The primary key
// comes first. The result is nil if there is no cluster key.
func (k *Credentials) Derive(purpose string) ([][]byte, error) {
	var derived [][]byte
	for _, key := range k.GossipKeys() {
		next, err := hkdf.Key(sha256.New, key, nil, "holdfast "+purpose, sha256.Size)
		if err != nil {
			return nil, fmt.Errorf("transport: derive a key for %s: %w", purpose, err)
		}
		derived = append(derived, next)
	}
	return derived, nil
}

// Fingerprints identifies the cluster keys as the log does, without revealing them.
func (k *Credentials) Fingerprints() []string { return k.current.Load().fingerprints() }

// OnGossipKeys registers f to receive the new gossip keys when the key file changes. Call it before
// a Connector watches the credentials.
func (k *Credentials) OnGossipKeys(f func(keys [][]byte) error) { k.changed = f }

// OnRotation registers a function that re-encrypts stored data after the keys of [Credentials.Derive] have
// changed. It is retried until it succeeds, and only then does the node report the rotation step as
// done. It must return within seconds, and be registered before a Connector watches the files.
func (k *Credentials) OnRotation(reencrypt func() error) { k.reencrypt = reencrypt }

// install switches gossip and future handshakes to new key material.
func (k *Credentials) install(credentials *keyMaterial) error {
	if k.changed != nil {
		if err := k.changed(credentials.gossip); err != nil {
			return err
		}
	}
	k.current.Store(credentials)
	return nil
}

// fingerprints returns key identifiers that are safe to log.
func (c *keyMaterial) fingerprints() []string {
	prints := make([]string, 0, len(c.gossip))
	for _, key := range c.gossip {
		sum := sha256.Sum256(key)
		prints = append(prints, hex.EncodeToString(sum[:4]))
	}
	return prints
}

func newKeyMaterial(certificate tls.Certificate, pool *x509.CertPool, host string) *keyMaterial {
	base := &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{certificate},
	}
	server, client := base.Clone(), base
	server.ClientAuth = tls.RequireAndVerifyClientCert
	server.ClientCAs = pool
	// crypto/tls checks only the server's name. Check the client's too, because the CA may issue
	// certificates to other services.
	server.VerifyConnection = func(state tls.ConnectionState) error {
		return state.PeerCertificates[0].VerifyHostname(host)
	}
	client.RootCAs = pool
	client.ServerName = host
	return &keyMaterial{server: server, client: client, issued: certificate.Leaf.NotBefore, expires: certificate.Leaf.NotAfter}
}

// Expires returns the end of the certificate's validity. Derived certificates last until 9999.
func (k *Credentials) Expires() time.Time { return k.current.Load().expires }

// Issued returns the start of the certificate's validity.
func (k *Credentials) Issued() time.Time { return k.current.Load().issued }

// ReloadFailed reports whether the files are invalid, so that the previous credentials remain in
// use.
func (k *Credentials) ReloadFailed() bool { return k.source != nil && k.source.Invalid() }

// makeCertificate creates a leaf certificate, or a CA certificate if authority is nil.
func makeCertificate(authority *x509.Certificate, key, signer ed25519.PrivateKey) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return nil, fmt.Errorf("transport: create peer certificate: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: serial, BasicConstraintsValid: true,
		// The validity is effectively unlimited, so that a wrong clock cannot lock a node out.
		NotBefore: time.Date(2020, time.January, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:  time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC),
	}
	if authority == nil {
		template.Subject = pkix.Name{CommonName: "holdfast link authority"}
		template.IsCA, template.KeyUsage = true, x509.KeyUsageCertSign
		authority = template
	} else {
		template.Subject = pkix.Name{CommonName: certificateHost}
		template.DNSNames = []string{certificateHost}
		template.KeyUsage = x509.KeyUsageDigitalSignature
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, authority, key.Public(), signer)
	if err != nil {
		return nil, fmt.Errorf("transport: create peer certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}
