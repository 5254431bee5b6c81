package cmd

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/transport/link"
)

func TestLoadKeys(t *testing.T) {
	file := func(content string) string {
		path := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	load := func(c serveConfig) (cluster holdfast.ClusterConfig, err error) { return cluster, c.loadKeys(&cluster) }
	if c, err := load(serveConfig{clusterKeyFile: file(strings.Repeat("k", 32) + "\n")}); err != nil || c.Key == nil || c.Certificates != nil {
		t.Errorf("loadKeys(32 bytes) = %+v, %v, want the cluster's key", c, err)
	}
	if c, err := load(serveConfig{}); err != nil || c.Key != nil || c.Certificates != nil {
		t.Errorf("loadKeys(insecure) = %+v, %v, want none", c, err)
	}
	const secret = "too short and never to be seen"
	for _, c := range []serveConfig{
		{clusterKeyFile: file(secret)},
		{clusterKeyFile: file(strings.Repeat(secret, (1<<20)/len(secret)+1))},
		{clusterKeyFile: filepath.Join(t.TempDir(), "missing")},
		{peerCert: file(secret), peerKey: file(secret), peerCA: file(secret), peerHost: "nodes.example.com"},
	} {
		if _, err := load(c); err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), "--") {
			t.Errorf("loadKeys(%+v) = %v, want an error that names the flag and not the secret", c, err)
		}
	}
}

// A self-signed certificate can be its own CA.
func TestLoadKeysFromCertificate(t *testing.T) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	const host = "nodes.example.com"
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{host}, BasicConstraintsValid: true, IsCA: true,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		NotBefore:   time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cfg := serveConfig{peerCert: filepath.Join(dir, "tls.crt"), peerKey: filepath.Join(dir, "tls.key"), peerHost: host}
	cfg.peerCA = cfg.peerCert
	for path, block := range map[string]*pem.Block{
		cfg.peerCert: {Type: "CERTIFICATE", Bytes: certificate},
		cfg.peerKey:  {Type: "PRIVATE KEY", Bytes: private},
	} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var cluster holdfast.ClusterConfig
	if err := cfg.loadKeys(&cluster); err != nil || cluster.Key != nil {
		t.Fatalf("loadKeys(certificate) = %+v, %v, want no key of gossip", cluster, err)
	}
	if got, want := (*link.Credentials)(cluster.Certificates).Expires(), template.NotAfter; !got.Equal(want.Truncate(time.Second)) {
		t.Errorf("Expires() = %v, want %v", got, want)
	}
	cfg.peerHost = "www.example.com"
	if err := cfg.loadKeys(&cluster); err == nil || !strings.Contains(err.Error(), host) || !strings.Contains(err.Error(), "--peer-host") {
		t.Errorf("loadKeys(another host) = %v, want an error with both", err)
	}
}

func TestValidateClustering(t *testing.T) {
	for want, change := range map[string]func(*serveConfig){
		"--cluster-key-file": func(c *serveConfig) { c.cluster.Join = []string{"a"} },
		"--bootstrap-expect": func(c *serveConfig) { c.cluster.BootstrapExpect = 1000; c.cluster.Insecure = true },
		"--peer-ca":          func(c *serveConfig) { c.peerCert = "a" },
		"--peer-host":        func(c *serveConfig) { c.peerCert, c.peerKey, c.peerCA = "a", "b", "c" },
		"--insecure-peers":   func(c *serveConfig) { c.cluster.Insecure = true; c.clusterKeyFile = "a" },
		"--grace-period":     func(c *serveConfig) { c.cluster.GracePeriod = 1; c.cluster.Insecure = true },
	} {
		cfg := defaultConfig()
		cfg.node.Classes = objects.Classes()
		change(cfg)
		if _, err := cfg.nodeConfig(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("complete() = %v, want an error with %s", err, want)
		}
	}
}
