package suite

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// stepTimeout limits the wait for each response or message.
const stepTimeout = 30 * time.Second

// tooLarge is a body size just above the limit of all classes. With a much larger body, the client
// would be cut off and might miss the response.
const tooLarge = 2<<20 + 100<<10

// objectClient sends requests to one object and fails the test on errors.
type objectClient struct {
	t      *testing.T
	target Target
	client *http.Client
	path   string // /objects/{class}/{name}
}

func newObjectClient(t *testing.T, target Target, class string) *objectClient {
	t.Helper()
	transport := &http.Transport{DialContext: target.Dial, DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &objectClient{
		t: t, target: target, client: &http.Client{Transport: transport},
		path: "/objects/" + class + "/suite-" + rand.Text(),
	}
}

// elapse advances time, or skips the case if the target cannot.
func (o *objectClient) elapse(d time.Duration) {
	o.t.Helper()
	if o.target.Elapse == nil {
		o.t.Skip("the target cannot advance time")
	}
	o.target.Elapse(d)
}

// restart restarts all nodes, or skips the case if the target cannot.
func (o *objectClient) restart() {
	o.t.Helper()
	if o.target.Restart == nil {
		o.t.Skip("the target cannot be restarted")
	}
	o.client.CloseIdleConnections()
	o.target.Restart()
}

type response struct {
	o           *objectClient
	call        string
	status      int
	contentType string
	body        string
}

// try sends a request. It is safe to call from any goroutine.
func (o *objectClient) try(method, path, body string) (response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	for {
		a, err := o.tryOnce(ctx, method, path, body)
		if err != nil || !o.target.RetryNotOwner || !a.unowned() {
			return a, err
		}
	}
}

func (o *objectClient) tryOnce(ctx context.Context, method, path, body string) (response, error) {
	var reader io.Reader
	if body != "" {
		reader = strings.NewReader(body)
	}
	r, err := http.NewRequestWithContext(ctx, method, o.target.URL()+o.path+path, reader)
	if err != nil {
		return response{}, err
	}
	resp, err := o.client.Do(r)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return response{o, method + " " + path + " " + abbreviate(body), resp.StatusCode, resp.Header.Get("Content-Type"), string(data)}, err
}

// unowned reports whether the request was rejected because the object had no owner. A node waits
// for an owner before rejecting a request, unless the body is too large to send again.
func (r response) unowned() bool {
	return r.status == http.StatusServiceUnavailable && strings.Contains(r.body, `"not_owner"`)
}

func (o *objectClient) call(method, path, body string) response {
	o.t.Helper()
	a, err := o.try(method, path, body)
	if err != nil {
		o.t.Fatalf("%s %s %s: %v", method, path, abbreviate(body), err)
	}
	return a
}

func (o *objectClient) get(path string) response {
	o.t.Helper()
	return o.call(http.MethodGet, path, "")
}

func (o *objectClient) post(path, body string) response {
	o.t.Helper()
	return o.call(http.MethodPost, path, body)
}

func (o *objectClient) delete(path, body string) response {
	o.t.Helper()
	return o.call(http.MethodDelete, path, body)
}

// json expects a JSON body that matches pattern, and returns the values of the placeholders.
func (r response) json(pattern string) []string {
	r.o.t.Helper()
	r.is(http.StatusOK, "application/json")
	return match(r.o.t, r.call, r.body, pattern)
}

func (r response) text(status int, body string) {
	r.o.t.Helper()
	r.is(status, "text/plain;charset=UTF-8")
	if r.body != body {
		r.o.t.Fatalf("%s = %q, want %q", r.call, abbreviate(r.body), body)
	}
}

// failure expects an error in the runtime's format.
func (r response) failure(status int, code string) {
	r.o.t.Helper()
	r.is(status, "application/json")
	match(r.o.t, r.call, strings.TrimSuffix(r.body, "\n"), `{"error":{"code":"`+code+`","message":"$text","id":"$hex"}}`)
}

func (r response) is(status int, contentType string) {
	r.o.t.Helper()
	if r.status != status || r.contentType != contentType {
		r.o.t.Fatalf("%s = %d %s %s, want %d %s", r.call, r.status, r.contentType, abbreviate(r.body), status, contentType)
	}
}

// notFound expects 404 for each request, given as "METHOD /path".
func (o *objectClient) notFound(calls ...string) {
	o.t.Helper()
	for _, call := range calls {
		method, path, _ := strings.Cut(call, " ")
		o.call(method, path, "").text(http.StatusNotFound, "Not found")
	}
}

// rejectsBadJSON expects the error bad_json for malformed bodies.
func (o *objectClient) rejectsBadJSON(method, path string) {
	o.t.Helper()
	for _, body := range []string{"", "{", `{"a":1}x`, "null", "\xff", `{'a':1}`} {
		o.call(method, path, body).failure(http.StatusBadRequest, "bad_json")
	}
}

func abbreviate(s string) string {
	if len(s) > 1200 {
		return s[:800] + "…" + s[len(s)-300:]
	}
	return s
}

// jsonString returns a JSON string of n characters.
func jsonString(n int) string { return `"` + string(bytes.Repeat([]byte("x"), n)) + `"` }

// match fails the test unless got equals pattern byte for byte, apart from these placeholders:
//
//	$uuid  a random UUID
//	$ms    a time in Unix milliseconds
//	$n     a non-negative integer
//	$text  any characters except quotes
//	$hex   hexadecimal digits
//	$any   anything
//
// It returns the values of the placeholders in order.
func match(t *testing.T, what, got, pattern string) []string {
	t.Helper()
	expression := strings.NewReplacer(
		`\$uuid`, `([0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12})`,
		`\$ms`, `(\d{12,13})`,
		`\$n`, `(\d+)`,
		`\$text`, `([^"]+)`,
		`\$hex`, `([0-9a-f]+)`,
		`\$any`, `(.*)`,
	).Replace(regexp.QuoteMeta(pattern))
	found := regexp.MustCompile(`(?s)\A` + expression + `\z`).FindStringSubmatch(got)
	if found == nil {
		t.Fatalf("%s\n got %s\nwant %s", what, abbreviate(got), abbreviate(pattern))
	}
	return found[1:]
}

// number parses the value of a placeholder.
func number(t *testing.T, text string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
