package link

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/transport/reload"
)

// CredentialFiles locates a node's peer credentials: either a cluster key, or PEM certificates and a key.
type CredentialFiles struct {
	ClusterKey string // see parseClusterKeys

	Certificate string // the node's certificate, followed by any intermediates
	Key         string // private key of the certificate
	Authorities string // CA certificates
	Host        string // DNS name in every node's certificate
}

// LoadCredentials reads credentials from files, which a Connector then watches for changes. It
// fails if peers would reject the certificate. The certificate must match its key, chain to a CA,
// name files.Host, allow both server and client use, and be valid now.
func LoadCredentials(files CredentialFiles) (*Credentials, error) {
	k := &Credentials{files: files}
	var err error
	k.source, err = reload.Load("peer credentials", func(contents []string) (*keyMaterial, error) {
		credentials, err := credentialContents{contents[0], contents[1], contents[2], contents[3]}.parse(files.Host)
		if err != nil {
			return nil, err
		}
		return credentials, k.install(credentials)
	}, files.ClusterKey, files.Certificate, files.Key, files.Authorities)
	if err != nil {
		return nil, err
	}
	return k, nil
}

// credentialContents holds the contents of the credential files.
type credentialContents struct {
	clusterKey, certificate, key, authorities string
}

// parse validates the content and builds the TLS configurations.
func (c credentialContents) parse(host string) (*keyMaterial, error) {
	if c.certificate == "" && c.key == "" && c.authorities == "" {
		return deriveKeyMaterial([]byte(c.clusterKey))
	}
	certificate, err := tls.X509KeyPair([]byte(c.certificate), []byte(c.key))
	if err != nil {
		return nil, fmt.Errorf("transport: load peer certificate: %w", err)
	}
	pool, err := parseAuthorities(c.authorities)
	if err != nil {
		return nil, fmt.Errorf("transport: load peer CA certificates: %w", err)
	}
	if err := verifyOwn(certificate, pool, host); err != nil {
		return nil, fmt.Errorf("transport: peers would not accept the certificate: %w", err)
	}
	return newKeyMaterial(certificate, pool, host), nil
}

// parseAuthorities parses CA certificates. Unlike AppendCertsFromPEM, it rejects a truncated block.
func parseAuthorities(text string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	rest := []byte(text)
	found := 0
	for {
		block, after := pem.Decode(rest)
		if block == nil {
			break
		}
		rest = after
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("unexpected PEM block %s", block.Type)
		}
		authority, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		pool.AddCert(authority)
		found++
	}
	if total := strings.Count(text, "-----BEGIN"); total != found { // Decode skips malformed blocks
		return nil, fmt.Errorf("%d of %d PEM blocks are malformed", total-found, total)
	}
	if found == 0 {
		return nil, errors.New("no PEM certificate found")
	}
	return pool, nil
}

// verifyOwn verifies this node's certificate as a peer would, for both server and client use.
func verifyOwn(certificate tls.Certificate, pool *x509.CertPool, host string) error {
	options := x509.VerifyOptions{DNSName: host, Roots: pool, Intermediates: x509.NewCertPool()}
	for _, der := range certificate.Certificate[1:] {
		intermediate, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		options.Intermediates.AddCert(intermediate)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := certificate.Leaf.Verify(options); err != nil {
			return err
		}
	}
	return nil
}

// credentialReloader polls credential files for changes, and finishes each step of a key rotation.
type credentialReloader struct {
	credentials *Credentials
	log         *slog.Logger

	rotating bool // new cluster keys are in use, but the reload has not been logged yet
}

func newReloader(key *Credentials, log *slog.Logger) *credentialReloader {
	return &credentialReloader{credentials: key, log: log}
}

func (r *credentialReloader) run(stop <-chan struct{}) {
	poll := r.credentials.source.Poller()
	ticker := time.NewTicker(reload.Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		switch reloaded, err := poll(); {
		case err != nil:
			r.reportFailure(err)
		case reloaded && r.credentials.files.ClusterKey != "":
			r.rotating = true
		case reloaded:
			r.log.Info("peer certificate reloaded", "file", r.credentials.files.Certificate, "expires", r.credentials.Expires())
		}
		r.finishRotation()
	}
}

// finishRotation re-encrypts stored data with the new cluster keys, and then logs the reload.
func (r *credentialReloader) finishRotation() {
	if !r.rotating {
		return
	}
	if r.credentials.reencrypt != nil {
		if err := r.credentials.reencrypt(); err != nil {
			r.log.Warn("key rotation step not finished: secrets are not re-encrypted yet; retrying", "error", err)
			return
		}
	}
	r.rotating = false
	fingerprints := r.credentials.current.Load().fingerprints()
	r.log.Info("cluster keys reloaded", "file", r.credentials.files.ClusterKey, "accepted", fingerprints, "used", fingerprints[0])
}

func (r *credentialReloader) reportFailure(err error) {
	if r.credentials.files.ClusterKey != "" {
		r.log.Error("invalid cluster key file; keeping the previous keys",
			"error", err, "file", r.credentials.files.ClusterKey)
		return
	}
	r.log.Error("invalid peer certificate files; keeping the previous certificate",
		"error", err, "file", r.credentials.files.Certificate, "expires", r.credentials.Expires())
}
