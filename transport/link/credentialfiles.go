package link

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"
)

const maxFileBytes = 1 << 20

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
	credentials, err := files.read().parse(files.Host)
	if err != nil {
		return nil, err
	}
	k := &Credentials{files: files}
	k.current.Store(credentials)
	return k, nil
}

// credentialSnapshot holds the contents of the credential files. It can be compared with ==.
type credentialSnapshot struct {
	clusterKey                    string
	certificate, key, authorities string
	unreadable                    string // the read error, if any
}

func (f CredentialFiles) read() (c credentialSnapshot) {
	for _, part := range []struct {
		path string
		text *string
	}{{f.ClusterKey, &c.clusterKey}, {f.Certificate, &c.certificate}, {f.Key, &c.key}, {f.Authorities, &c.authorities}} {
		if part.path == "" {
			continue
		}
		var err error
		if *part.text, err = readFile(part.path); err != nil {
			return credentialSnapshot{unreadable: err.Error()}
		}
	}
	return c
}

func readFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	if len(text) > maxFileBytes {
		return "", fmt.Errorf("%s has more than %d bytes", path, maxFileBytes)
	}
	return string(text), nil
}

// parse validates the content and builds the TLS configurations.
func (c credentialSnapshot) parse(host string) (*keyMaterial, error) {
	if c.unreadable != "" {
		return nil, fmt.Errorf("transport: load peer credentials: %s", c.unreadable)
	}
	if c.certificate == "" && c.key == "" && c.authorities == "" {
		credentials, err := deriveKeyMaterial([]byte(c.clusterKey))
		if err == nil {
			credentials.content = c
		}
		return credentials, err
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
	credentials := newKeyMaterial(certificate, pool, host)
	credentials.content = c
	return credentials, nil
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

const pollInterval = 2 * time.Second

// credentialReloader polls credential files for changes.
//
// It compares contents, because timestamps and inodes miss some kinds of replacement, such as the
// symlink swap of a Kubernetes volume. New content must be seen twice in a row, in case the first
// poll caught a partial update.
type credentialReloader struct {
	credentials *Credentials
	log         *slog.Logger

	// Owned by run.
	seen   credentialSnapshot // the content read by the previous poll
	logged credentialSnapshot // invalid content that has been logged

	rotating bool // new cluster keys are in use, but the reload has not been logged yet
}

func newReloader(key *Credentials, log *slog.Logger) *credentialReloader {
	return &credentialReloader{credentials: key, log: log}
}

func (r *credentialReloader) run(stop <-chan struct{}) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.poll()
		case <-stop:
			return
		}
	}
}

func (r *credentialReloader) poll() {
	defer r.finishRotation()
	content := r.credentials.files.read()
	settled := content == r.seen
	r.seen = content
	if content == r.credentials.current.Load().content {
		r.logged = credentialSnapshot{}
		r.credentials.reloadFailed.Store(false)
		return
	}
	if !settled {
		return
	}
	// Invalid content is retried, because a certificate may become valid later.
	credentials, err := content.parse(r.credentials.files.Host)
	if err == nil {
		err = r.credentials.install(credentials)
	}
	if err != nil {
		r.reportFailure(content, err)
		return
	}
	r.logged = credentialSnapshot{}
	r.credentials.reloadFailed.Store(false)
	if r.credentials.files.ClusterKey != "" {
		r.rotating = true
		return
	}
	r.log.Info("peer certificate reloaded", "file", r.credentials.files.Certificate, "expires", credentials.expires)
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

// reportFailure records a failed reload. It does not log again until the files change.
func (r *credentialReloader) reportFailure(content credentialSnapshot, err error) {
	r.credentials.reloadFailed.Store(true)
	if content == r.logged {
		return
	}
	r.logged = content
	if r.credentials.files.ClusterKey != "" {
		r.log.Error("invalid cluster key file; keeping the previous keys",
			"error", err, "file", r.credentials.files.ClusterKey)
		return
	}
	r.log.Error("invalid peer certificate files; keeping the previous certificate",
		"error", err, "file", r.credentials.files.Certificate, "expires", r.credentials.Expires())
}
