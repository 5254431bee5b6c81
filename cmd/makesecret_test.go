package cmd

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// fakeKubernetes implements the Secret endpoints that make-secret uses.
type fakeKubernetes struct {
	*httptest.Server

	directory   string // service account directory
	environment map[string]string

	mu      sync.Mutex // guards the following fields
	secrets map[string]kube.Secret
	reject  []int // status codes of the next responses
	posts   int
}

func newFakeKubernetes(t *testing.T) *fakeKubernetes {
	t.Helper()
	k := &fakeKubernetes{directory: newFakeDirectory(t), secrets: make(map[string]kube.Secret)}
	k.Server = httptest.NewTLSServer(k)
	t.Cleanup(k.Close)
	address, err := url.Parse(k.URL)
	if err != nil {
		t.Fatal(err)
	}
	k.environment = map[string]string{"KUBERNETES_SERVICE_HOST": address.Hostname(), "KUBERNETES_SERVICE_PORT": address.Port()}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(k.directory, "ca.crt"), ca, 0o600); err != nil {
		t.Fatal(err)
	}
	return k
}

// newFakeDirectory creates a service account directory without ca.crt.
func newFakeDirectory(t *testing.T) string {
	t.Helper()
	directory := t.TempDir()
	for name, content := range map[string]string{"namespace": "there", "token": "pods-token\n"} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return directory
}

func (k *fakeKubernetes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	status := func(code int, message string) {
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(map[string]any{"kind": "Status", "status": "Failure", "message": message, "code": code})
	}
	if r.Header.Get("Authorization") != "Bearer pods-token" {
		status(http.StatusUnauthorized, "Unauthorized")
		return
	}
	if r.Method == http.MethodPost {
		k.posts++
	}
	if len(k.reject) > 0 {
		code := k.reject[0]
		k.reject = k.reject[1:]
		status(code, "not now")
		return
	}
	space, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/"), "/secrets")
	switch r.Method {
	case http.MethodPost:
		body, _ := io.ReadAll(r.Body)
		var secret kube.Secret
		if err := json.Unmarshal(body, &secret); err != nil || secret.Kind != "Secret" || secret.APIVersion != "v1" || name != "" {
			status(http.StatusBadRequest, "not a Secret")
			return
		}
		if _, ok := k.secrets[space+"/"+secret.Metadata.Name]; ok {
			status(http.StatusConflict, `secrets "x" already exists`)
			return
		}
		k.secrets[space+"/"+secret.Metadata.Name] = secret
		w.WriteHeader(http.StatusCreated)
		_ = json.NewEncoder(w).Encode(secret)
	case http.MethodGet:
		secret, ok := k.secrets[space+name]
		if !ok {
			status(http.StatusNotFound, "not found")
			return
		}
		_ = json.NewEncoder(w).Encode(secret)
	}
}

func (k *fakeKubernetes) makeSecret(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	return runCommand(t, k.environment, append([]string{"make-secret", "--name", "keys", "--service-account", k.directory}, args...)...)
}

func TestMakeSecret(t *testing.T) {
	k := newFakeKubernetes(t)
	code, stdout, stderr := k.makeSecret(t)
	if code != 0 || !strings.Contains(stdout, "Secret keys in namespace there was created") {
		t.Fatalf("make-secret = %d, %q, %q", code, stdout, stderr)
	}
	secret := k.secrets["there/keys"]
	key, token := string(secret.Data["cluster.key"]), string(secret.Data["admin.token"])
	for name, value := range map[string]string{"cluster.key": key, "admin.token": token} {
		text, ends := strings.CutSuffix(value, "\n")
		if random, err := base64.StdEncoding.DecodeString(text); err != nil || len(random) != 32 || !ends {
			t.Errorf("%s = %q, want a line of base64 of 32 bytes", name, value)
		}
	}
	if key == token || len(secret.Data) != 2 || secret.Type != "Opaque" {
		t.Errorf("the Secret is %+v, want two different values", secret)
	}
	if _, err := link.NewCredentials([]byte(key)); err != nil {
		t.Errorf("invalid cluster key: %v", err)
	}
	if _, err := admin.ParseToken([]byte(token)); err != nil {
		t.Errorf("invalid admin token: %v", err)
	}
	output := stdout + stderr

	// A second run changes nothing, and succeeds even without read permission.
	for _, forbidden := range []bool{false, true} {
		if forbidden {
			k.reject = []int{http.StatusConflict, http.StatusForbidden}
		}
		code, stdout, stderr = k.makeSecret(t, "-o", "json")
		var created makeSecretResult
		if err := json.Unmarshal([]byte(stdout), &created); code != 0 || err != nil || created != (makeSecretResult{Namespace: "there", Name: "keys"}) {
			t.Errorf("make-secret once more = %d, %q, %q", code, stdout, stderr)
		}
		output += stdout + stderr
	}
	if now := k.secrets["there/keys"]; string(now.Data["cluster.key"]) != key {
		t.Error("the second run has changed the Secret")
	}

	code, stdout, stderr = k.makeSecret(t, "--namespace", "elsewhere")
	if other := k.secrets["elsewhere/keys"]; code != 0 || string(other.Data["cluster.key"]) == key || len(other.Data) != 2 {
		t.Errorf("make-secret in another namespace = %d, %q, %q, %+v, want other values", code, stdout, stderr, other)
	}
	for _, value := range []string{key, token} {
		if strings.Contains(output+stdout+stderr, strings.TrimSpace(value)) {
			t.Error("make-secret printed a secret")
		}
	}
}

func TestMakeSeparateSecrets(t *testing.T) {
	k := newFakeKubernetes(t)
	for range 2 {
		code, _, stderr := k.makeSecret(t, "--admin-name", "token")
		key, token := k.secrets["there/keys"].Data, k.secrets["there/token"].Data
		if code != 0 || len(key) != 1 || key["cluster.key"] == nil || len(token) != 1 || token["admin.token"] == nil {
			t.Fatalf("make-secret = %d, %q, with the Secrets %q and %q, want one value in each", code, stderr, key, token)
		}
	}

	// An upgrade from a single Secret keeps both of its values.
	clear(k.secrets)
	k.makeSecret(t)
	before := maps.Clone(k.secrets["there/keys"].Data)
	k.reject = []int{http.StatusConflict, http.StatusForbidden}
	if code, _, stderr := k.makeSecret(t, "--admin-name", "token"); code != exitFailure || len(k.secrets) != 1 {
		t.Errorf("make-secret that cannot read the old token = %d, %q, want a failure and no new token", code, stderr)
	}
	code, _, stderr := k.makeSecret(t, "--admin-name", "token")
	if code != 0 || !maps.EqualFunc(k.secrets["there/keys"].Data, before, bytes.Equal) ||
		!bytes.Equal(k.secrets["there/token"].Data["admin.token"], before["admin.token"]) {
		t.Errorf("make-secret = %d, %q, with the Secrets %q, want the values %q", code, stderr, k.secrets, before)
	}
}

func TestMakeSecretErrors(t *testing.T) {
	k := newFakeKubernetes(t)
	k.reject = []int{http.StatusInternalServerError}
	if code, stdout, stderr := k.makeSecret(t); code != 0 || k.posts != 2 || !strings.Contains(stdout, "was created") {
		t.Errorf("make-secret when the API server is busy = %d, %q, %q after %d tries", code, stdout, stderr, k.posts)
	}
	k.reject, k.posts = []int{http.StatusForbidden}, 0
	if code, _, stderr := k.makeSecret(t, "--namespace",
		"b"); code != exitFailure || !strings.Contains(stderr, "not now (status 403)") || k.posts != 1 {
		t.Errorf("make-secret that is not allowed = %d, %q after %d tries, want %d at once", code, stderr, k.posts, exitFailure)
	}
	k.secrets["there/keys"] = kube.Secret{Data: map[string][]byte{"cluster.key": []byte("a-value-that-is-too-short")}}
	code, _, stderr := k.makeSecret(t)
	if code != exitFailure || !strings.Contains(stderr, "cluster.key of at least 32 bytes") || !strings.Contains(stderr,
		"admin.token") || strings.Contains(stderr, "too-short") {
		t.Errorf("make-secret with an incomplete Secret = %d, %q, want %d and the missing keys", code, stderr, exitFailure)
	}

	if code, _, stderr := runCommand(t, nil, "make-secret", "--name", "keys"); code != exitFailure || !strings.Contains(stderr, "in a pod") {
		t.Errorf("make-secret outside = %d, %q", code, stderr)
	}
	k.directory = t.TempDir()
	if code, _, stderr := k.makeSecret(t); code != exitFailure || !strings.Contains(stderr, "automountServiceAccountToken") {
		t.Errorf("make-secret without a service account = %d, %q", code, stderr)
	}
	for _, args := range [][]string{{}, {"--name", "x", "-o", "xml"}, {"--name", "x", "y"}} {
		if code, _, stderr := runCommand(t, k.environment, append([]string{"make-secret"}, args...)...); code != exitUsage {
			t.Errorf("make-secret %v = %d, %q, want %d", args, code, stderr, exitUsage)
		}
	}
}

// If the API server's certificate is untrusted, make-secret neither sends its token nor retries.
func TestMakeSecretVerifiesCertificate(t *testing.T) {
	k := newFakeKubernetes(t)
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	other, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(k.directory, "ca.crt"),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other}), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := k.makeSecret(t); code != exitFailure || !strings.Contains(stderr, "certificate") || k.posts != 0 {
		t.Errorf("make-secret with an untrusted server = %d, %q after %d requests, want a failure", code, stderr, k.posts)
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestMakeSecretGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newFakeDirectory(t)
		began, tries := time.Now(), 0
		api := &kube.Client{
			URL: "https://10.0.0.1:443", Directory: k,
			HTTP: &http.Client{Transport: roundTrip(func(*http.Request) (*http.Response, error) {
				tries++
				return nil, errUnreachable
			})},
		}
		_, err := kubeSecretCreator{api: api, name: "keys", namespace: "there"}.run(t.Context())
		if took := time.Since(began); !errors.Is(err, errUnreachable) || took != makeSecretTimeout || tries < 100 {
			t.Errorf("make-secret without an API server = %v after %v and %d tries, want %v after %v", err, took, tries, errUnreachable, makeSecretTimeout)
		}
	})
}
