package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
)

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// newClient returns an HTTP client with its own connection pool. A nil dial uses the real network.
func newClient(t *testing.T, dial dialFunc) *http.Client {
	t.Helper()
	const connections = 256
	// A node closes a spare connection that has sent no request for 10 s, which would race with its first use.
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: connections, IdleConnTimeout: 5 * time.Second}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// statusError is a response with a status other than 200.
type statusError struct {
	method, url string
	status      int
	body        string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%s %s: status %d: %s", e.method, e.url, e.status, e.body)
}

// tryHTTP returns the body of a 200 response, or an error.
func tryHTTP(ctx context.Context, client *http.Client, method, url, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewBufferString(body))
	if err != nil {
		return nil, err
	}
	return tryRequest(client, request)
}

// tryRequest is like tryHTTP for a prepared request.
func tryRequest(client *http.Client, request *http.Request) ([]byte, error) {
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	result, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, &statusError{method: request.Method, url: request.URL.String(), status: response.StatusCode, body: string(result)}
	}
	return result, nil
}

func post(t *testing.T, client *http.Client, url string) string {
	t.Helper()
	body, err := tryHTTP(t.Context(), client, http.MethodPost, url, "")
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func get(t *testing.T, client *http.Client, url string) string {
	t.Helper()
	body, err := tryHTTP(t.Context(), client, http.MethodGet, url, "")
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// Exit codes, as cmd.Main documents them.
const (
	exitFailure = 1
	exitUsage   = 2
)

// command runs a command line in this process; it must not start a node.
func command(t *testing.T, environment map[string]string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = cmd.Run(t.Context(), cmd.Program{Classes: objects.Classes()}, args, cmd.IOStreams{
		LookupEnv: func(name string) (string, bool) { value, ok := environment[name]; return value, ok },
		Stdout:    &out,
		Stderr:    &errs,
		Die:       func() { t.Error("the command ended the process") },
	})
	return code, out.String(), errs.String()
}
