package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// ServiceAccountDir is where Kubernetes mounts a pod's service account.
	ServiceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

	requestTimeout   = 10 * time.Second
	maxResponseBytes = 2 << 20 // fits the largest Secret (1 MiB) in base64
)

// Client calls the API server with a pod's service account.
type Client struct {
	URL       string
	Namespace string // namespace of this pod

	Directory string // service account directory; its token file is reread for each request, because the token rotates
	HTTP      *http.Client
}

// Open returns a client that uses the in-cluster configuration.
func Open(directory string, lookupEnv func(string) (string, bool)) (*Client, error) {
	host, _ := lookupEnv("KUBERNETES_SERVICE_HOST")
	port, _ := lookupEnv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: this command must run in a pod")
	}
	authorities, err := os.ReadFile(filepath.Join(directory, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("read service account: %w; check the pod's automountServiceAccountToken", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("read service account: no certificate in %s", filepath.Join(directory, "ca.crt"))
	}
	namespace, err := os.ReadFile(filepath.Join(directory, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("read service account: %w", err)
	}
	return &Client{
		URL: "https://" + net.JoinHostPort(host, port), Directory: directory, Namespace: strings.TrimSpace(string(namespace)),
		HTTP: &http.Client{
			Timeout: requestTimeout,
			Transport: &http.Transport{
				IdleConnTimeout: requestTimeout,
				TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool},
			},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}, nil
}

// Secret is a subset of a Kubernetes Secret.
type Secret struct {
	APIVersion string            `json:"apiVersion"`
	Kind       string            `json:"kind"`
	Metadata   Metadata          `json:"metadata"`
	Type       string            `json:"type,omitempty"`
	Data       map[string][]byte `json:"data"`
}

// Metadata is a subset of Kubernetes' ObjectMeta.
type Metadata struct {
	Name      string            `json:"name"`
	Namespace string            `json:"namespace,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
}

// Error is an error response from the API server.
type Error struct {
	Status  int
	message string
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("API server: %s (status %d)", e.message, e.Status)
}

var errUnreachable = errors.New("the API server cannot be reached")

// HasStatus reports whether err is an error response with the given status.
func HasStatus(err error, status int) bool {
	response, ok := errors.AsType[*Error](err)
	return ok && response.Status == status
}

// IsTransient reports whether a retry may succeed.
func IsTransient(err error) bool {
	if response, ok := errors.AsType[*Error](err); ok {
		return response.Status >= http.StatusInternalServerError || response.Status == http.StatusTooManyRequests ||
			response.Status == http.StatusRequestTimeout
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return errors.Is(err, errUnreachable) && !untrusted
}

// CreateSecret creates a Secret. It returns an [*Error] with status 409 if the Secret exists.
func (k *Client) CreateSecret(ctx context.Context, secret Secret) error {
	return k.Call(ctx, http.MethodPost, secretsPath(secret.Metadata.Namespace), secret, nil)
}

// Secret fetches the named Secret.
func (k *Client) Secret(ctx context.Context, namespace, name string) (secret Secret, err error) {
	err = k.Call(ctx, http.MethodGet, secretsPath(namespace)+"/"+url.PathEscape(name), nil, &secret)
	return secret, err
}

func secretsPath(namespace string) string {
	return "/api/v1/namespaces/" + url.PathEscape(namespace) + "/secrets"
}

// MergePatch is a JSON merge patch (RFC 7386). Custom resources accept no strategic merge patch.
type MergePatch map[string]any

// Call sends body as JSON and decodes the response into the last argument. Both arguments may be
// nil. The body of a PATCH request is a strategic merge patch, unless it is a [MergePatch]. An error
// response is returned as an [*Error].
// Errors never include the raw request or response body, which may hold secrets.
func (k *Client) Call(ctx context.Context, method, path string, body, into any) error {
	token, err := os.ReadFile(filepath.Join(k.Directory, "token"))
	if err != nil {
		return fmt.Errorf("read service account: %w", err)
	}
	var content []byte
	if body != nil {
		if content, err = json.Marshal(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, k.URL+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	if _, ok := body.(MergePatch); ok {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	} else if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	request.Header.Set("Accept", "application/json")
	response, err := k.HTTP.Do(request)
	if err != nil {
		if failure, ok := errors.AsType[*url.Error](err); ok {
			err = failure.Err // avoid repeating the URL
		}
		return fmt.Errorf("%w at %s: %w", errUnreachable, k.URL, err)
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return fmt.Errorf("%w at %s: read response: %w", errUnreachable, k.URL, err)
	}
	if response.StatusCode < http.StatusOK || response.StatusCode >= http.StatusMultipleChoices {
		return parseError(response.StatusCode, data)
	}
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("the API server at %s returned invalid JSON", k.URL)
	}
	return nil
}

func parseError(status int, data []byte) error {
	var parsed struct {
		Kind    string `json:"kind"`
		Message string `json:"message"`
	}
	if json.Unmarshal(data, &parsed) != nil || parsed.Kind != "Status" || parsed.Message == "" {
		parsed.Message = http.StatusText(status)
	}
	return &Error{Status: status, message: parsed.Message}
}
