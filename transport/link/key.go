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
)

// MinClusterKeyBytes is how long a cluster key must be: as long as the keys
// that are derived from it are strong.
const MinClusterKeyBytes = 32

// certificateHost is the name that every node's certificate bears. Nodes are not told
// apart by certificates: anyone who has the cluster key is one.
const certificateHost = "node.holdfast.internal"

// Key says how nodes prove to each other that they belong together.
type Key struct {
	files     Files                     // where it comes from; the zero value: it was derived and never changes
	changed   func(keys [][]byte) error // see OnGossipKeys; nil: nobody asks
	reencrypt func() error              // see OnRotation; may be nil

	current atomic.Pointer[linkCredentials]
	refused atomic.Bool // what is in the files now cannot be used
}

// linkCredentials are what one handshake uses.
type linkCredentials struct {
	content         fileContent // of the files that they come from
	server          *tls.Config
	client          *tls.Config
	gossip          [][]byte // derived from the cluster's keys, 32 bytes each; the first encrypts
	issued, expires time.Time
}

// NewKey derives the link's credentials from the cluster key: a certificate
// authority that every holder of the key can derive, and a certificate of this
// start under it. Both ends must show one, over TLS 1.3; the key itself never
// travels and stands in no error.
func NewKey(clusterKey []byte) (*Key, error) {
	credentials, err := deriveCredentials(clusterKey)
	if err != nil {
		return nil, err
	}
	k := &Key{}
	k.current.Store(credentials)
	return k, nil
}

// deriveCredentials accepts peers with any of the keys, and shows them the first.
func deriveCredentials(content []byte) (*linkCredentials, error) {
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
		return nil, fmt.Errorf("transport: make link key: %w", err)
	}
	leaf, err := makeCertificate(first, leafKey, signer)
	if err != nil {
		return nil, err
	}
	certificate := tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: leafKey, Leaf: leaf}
	credentials := newLinkCredentials(certificate, pool, certificateHost)
	credentials.gossip = gossip
	return credentials, nil
}

// deriveAuthority makes the authority that every holder of a key can make.
func deriveAuthority(clusterKey []byte) (*x509.Certificate, ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, clusterKey, nil, "holdfast link authority", ed25519.SeedSize)
	if err != nil {
		return nil, nil, fmt.Errorf("transport: derive link authority: %w", err)
	}
	key := ed25519.NewKeyFromSeed(seed)
	authority, err := makeCertificate(nil, key, key)
	return authority, key, err
}

const (
	// gossipKeyBytes is for AES-256.
	gossipKeyBytes = 32
	// wrappedLine is where base64 breaks its lines.
	wrappedLine = 76
)

// parseClusterKeys takes what a file with the cluster's key holds: one, or two on a
// line each, while the first takes the place of the second or the other way round.
// Lines that are no keys by themselves, because they are too short or were broken by
// base64, are one key together.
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

// GossipKeys returns the keys that gossip is encrypted with, 32 bytes each: the first
// is used, all are accepted. There are none if the key does not come from a cluster's.
func (k *Key) GossipKeys() [][]byte { return k.current.Load().gossip }

// Derive returns a key for a purpose from each of the cluster's keys, 32 bytes each, the one in use first. There are
// none if the key does not come from a cluster's.
func (k *Key) Derive(purpose string) ([][]byte, error) {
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

// OnGossipKeys has f called with the gossip keys when the file of the cluster's key has
// changed. It has to be called before a Link follows the key.
func (k *Key) OnGossipKeys(f func(keys [][]byte) error) { k.changed = f }

// OnRotation registers a function that re-encrypts stored data after the keys of [Key.Derive] have
// changed. It is retried until it succeeds, and only then does the node report the rotation step as
// done. It must return within seconds, and be registered before a Link follows the key.
func (k *Key) OnRotation(reencrypt func() error) { k.reencrypt = reencrypt }

// use takes credentials for handshakes from now on, and their keys for gossip.
func (k *Key) use(credentials *linkCredentials) error {
	if k.changed != nil {
		if err := k.changed(credentials.gossip); err != nil {
			return err
		}
	}
	k.current.Store(credentials)
	return nil
}

// fingerprints tells the cluster's keys apart without telling them.
func (c *linkCredentials) fingerprints() []string {
	prints := make([]string, 0, len(c.gossip))
	for _, key := range c.gossip {
		sum := sha256.Sum256(key)
		prints = append(prints, hex.EncodeToString(sum[:4]))
	}
	return prints
}

func newLinkCredentials(certificate tls.Certificate, pool *x509.CertPool, host string) *linkCredentials {
	base := &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{certificate},
	}
	server, client := base.Clone(), base
	server.ClientAuth = tls.RequireAndVerifyClientCert
	server.ClientCAs = pool
	// The library looks at the name of the dialled end only. Another service that has a
	// certificate of the authorities is no node.
	server.VerifyConnection = func(state tls.ConnectionState) error {
		return state.PeerCertificates[0].VerifyHostname(host)
	}
	client.RootCAs = pool
	client.ServerName = host
	return &linkCredentials{server: server, client: client, issued: certificate.Leaf.NotBefore, expires: certificate.Leaf.NotAfter}
}

// Expires returns the time after which peers refuse this node's certificate. One that
// was derived from a cluster key does not expire for as long as X.509 can say.
func (k *Key) Expires() time.Time { return k.current.Load().expires }

// Issued returns the time from which peers accept this node's certificate.
func (k *Key) Issued() time.Time { return k.current.Load().issued }

// Refused reports whether the files of the key hold something that cannot be used, so
// that the certificate from before is kept.
func (k *Key) Refused() bool { return k.refused.Load() }

// makeCertificate makes the authority's certificate (nil authority) or one that
// it signs.
func makeCertificate(authority *x509.Certificate, key, signer ed25519.PrivateKey) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return nil, fmt.Errorf("transport: make link certificate: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: serial, BasicConstraintsValid: true,
		// Made again at each start. A clock that is wrong must not keep a node
		// outside, so it is valid for as long as X.509 can say.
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
		return nil, fmt.Errorf("transport: make link certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}
