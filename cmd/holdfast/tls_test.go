package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// selfSigned returns a PEM certificate for 127.0.0.1 and node.example.com, and its private key.
func selfSigned(t *testing.T, serial int64) (certificate, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{"node.example.com"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(err, keyErr); err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

// Both listeners use TLS, commands work with named tokens, and all files are replaced while the node
// serves.
func TestTLSAndAdminTokens(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, content string) {
		t.Helper()
		if err := os.WriteFile(path(name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addToken := func(name, role string) string {
		t.Helper()
		code, token, stderr := command(t, nil, "admin-token", name, "--role", role, "--tokens-file", path("tokens"))
		if code != 0 {
			t.Fatalf("admin-token = %d: %s", code, stderr)
		}
		write(name, token)
		return strings.TrimSpace(token)
	}
	first, firstKey := selfSigned(t, 1)
	second, secondKey := selfSigned(t, 2)
	write("tls.crt", first)
	write("tls.key", firstKey)
	write("ca.crt", first+second)
	tokens := []string{addToken("viewer", "read"), addToken("alice", "operate")}
	p := startProcess(t, t.TempDir(), "--name", "n1", "--insecure-peers", "--peer-addr", "127.0.0.1:0", "--gossip", "127.0.0.1:0",
		"--http-cert", path("tls.crt"), "--http-key", path("tls.key"), "--admin-cert", path("tls.crt"), "--admin-key", path("tls.key"),
		"--admin-tokens-file", path("tokens"), "--audit-log", path("audit.log"))

	ca := map[string]string{"HOLDFAST_ADMIN_CA": path("ca.crt"), "HOLDFAST_ADMIN_SERVER_NAME": "node.example.com"}
	run := func(environment map[string]string, token, want string, args ...string) error {
		args = append([]string{args[0], "--admin", p.adminURL, "--admin-token-file", path(token)}, args[1:]...)
		if _, stdout, stderr := command(t, environment, args...); !strings.Contains(stdout+stderr, want) {
			return fmt.Errorf("%s as %s printed %q, want %q", args[0], token, stdout+stderr, want)
		}
		return nil
	}
	await(t, "the node is ready", func() error { return run(ca, "viewer", "ready: ok", "health") })
	if err := errors.Join(
		run(ca, "viewer", "1 of 1 up", "status"),
		run(ca, "viewer", "role_required", "objects", "evict", "Counter", "a", "--yes"),
		run(ca, "alice", "no_object", "objects", "evict", "Counter", "a", "--yes"),
		run(nil, "viewer", "check --admin-ca", "status"),
		run(nil, "viewer", "begin its address with https://", "status", "--admin", strings.TrimPrefix(p.adminURL, "https://")),
	); err != nil {
		t.Error(err)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(first + second))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	fetch := func(url string) (serial int64, owner string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Holdfast-Direct", "1")
		response, err := client.Do(request)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("GET %s = %v, %v", url, response, err)
		}
		response.Body.Close()
		return response.TLS.PeerCertificates[0].SerialNumber.Int64(), response.Header.Get("Holdfast-Owner-Url")
	}
	if serial, owner := fetch(p.url + "/objects/Counter/a/get"); serial != 1 || owner != p.url {
		t.Errorf("certificate %d and owner %q, want 1 and %q", serial, owner, p.url)
	}

	// A certificate without its key is not used, and does not hold up the other files.
	write("tls.crt", second)
	write("tokens", "")
	tokens = append(tokens, addToken("bob", "data"))
	await(t, "the files have been read", func() error {
		if !strings.Contains(get(t, client, p.adminURL+"/metrics"), "\nholdfast_config_files_invalid 1\n") {
			return errors.New("no invalid file is reported")
		}
		return errors.Join(run(ca, "bob", "1 of 1 up", "status"), run(ca, "alice", "token_required", "status"))
	})
	write("tls.key", secondKey)
	await(t, "both listeners use the new certificate", func() error {
		public, _ := fetch(p.url + "/objects/Counter/a/get")
		if admin, _ := fetch(p.adminURL + "/livez"); public != 2 || admin != 2 {
			return fmt.Errorf("certificates %d and %d", public, admin)
		}
		return nil
	})

	audit, err := os.ReadFile(path("audit.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"stage":"denied","node":"n1","operator":"viewer"`, `"stage":"finished","node":"n1","operator":"alice"`} {
		if !strings.Contains(string(audit), want) {
			t.Errorf("the audit log lacks %s:\n%s", want, audit)
		}
	}
	for _, token := range tokens {
		if strings.Contains(string(audit)+p.stderr.String(), token) {
			t.Errorf("a log has the token %s", token)
		}
	}
}
