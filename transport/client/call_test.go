package client

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// callScripts maps the responses to successive attempts to the outcome of the call. A response is
// a status with the runtime's error code or its source, a status from a Worker or proxy, or "cut". A call
// must make exactly these attempts.
func callScripts() map[string]string {
	return map[string]string{
		"200":                                    "ok",
		"409":                                    "failed",
		"409:object":                             "failed",
		"500:object":                             "failed",
		"502:object":                             "failed",
		"500":                                    "unknown",
		"503:overloaded 429:rate_limited 200":    "ok",
		"504:outcome_unknown cut 502 200:object": "ok",
		"409:idempotency_in_progress 200:object": "ok",
		"503:object 503:replayed":                "failed",
		"404:unknown_class":                      "rejected",
		"503:closing 507:storage_full":           "rejected",
		"504:outcome_unknown 507:storage_full":   "unknown",
		"cut 403:forbidden":                      "unknown",
		"cut 404":                                "unknown",
		"cut 429 200":                            "unknown",
		"cut 409:object":                         "failed",
		"cut 409:not_repeatable":                 "unknown",
		"500:object_failed":                      "unknown",
		"cut 409:partially_applied":              "unknown",
		"409:already_completed":                  "unknown",
		"422:idempotency_key_reused":             "unknown",
		"400:idempotency_key_time 200:object":    "ok",
		"cut 400:idempotency_key_time":           "unknown",
		"401:token_expired 200":                  "ok",
		"401:token_expired 401:token_expired":    "rejected",
		"nokey 503:not_owner 200":                "ok",
		"nokey 504:outcome_unknown":              "unknown",
		"nokey cut":                              "unknown",
		"nokey 503":                              "unknown",
	}
}

// startScriptServer follows the script in each object's name, and checks the requests.
func startScriptServer(t *testing.T) string {
	t.Helper()
	var mu sync.Mutex
	seen := make(map[string][]http.Header)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		script := strings.Split(r.URL.Path, "/")[3]
		steps := strings.Fields(strings.TrimPrefix(script, "nokey"))
		mu.Lock()
		seen[script] = append(seen[script], r.Header)
		step := steps[min(len(seen[script]), len(steps))-1]
		mu.Unlock()
		if step == "cut" {
			panic(http.ErrAbortHandler)
		}
		status, code, _ := strings.Cut(step, ":")
		switch code {
		case "":
		case "replayed":
			w.Header().Set(headerReplayed, "true")
			fallthrough
		case "object":
			w.Header().Set(headerSource, "object")
		case "idempotency_key_time":
			w.Header().Set(headerTime, "1000000")
			fallthrough
		default:
			w.Header().Set(headerProblem, code)
		}
		number, _ := strconv.Atoi(status)
		w.WriteHeader(number)
		fmt.Fprint(w, `"ok"`)
	}))
	t.Cleanup(func() {
		server.Close()
		for script := range callScripts() {
			steps, token := strings.Fields(strings.TrimPrefix(script, "nokey")), 1
			if len(seen[script]) != len(steps) {
				t.Errorf("%q: %d attempts, want %d", script, len(seen[script]), len(steps))
				continue
			}
			key := seen[script][0].Get(headerKey)
			if strings.Contains(key, ";t=") == strings.HasPrefix(script, "nokey") {
				t.Errorf("%q: the key is %q", script, key)
			}
			for i, h := range seen[script] {
				switch last := steps[max(i-1, 0)]; {
				case i == 0, key == "":
				case strings.HasSuffix(last, "key_time"):
					if key = h.Get(headerKey); len(key)-strings.Index(key, ";t=") != len(";t=1000000") {
						t.Errorf("%q: the key %q does not have the server's time", script, key)
					}
				case last == "cut", last == "503:object", last == "504:outcome_unknown", strings.HasSuffix(last, "in_progress"):
					key = strings.TrimSuffix(key, paramRetry) + paramRetry
				}
				if h.Get(headerKey) != key {
					t.Errorf("%q: attempt %d has the key %q, want %q", script, i+1, h.Get(headerKey), key)
				}
				if got, want := h.Get("Authorization"), fmt.Sprint("Bearer token-", token); got != want {
					t.Errorf("%q: attempt %d has Authorization %q, want %q", script, i+1, got, want)
				}
				if strings.HasPrefix(steps[i], "401") {
					token++
				}
			}
		}
	})
	return server.URL
}

func newTestClient(t *testing.T, cfg Config) *Client {
	t.Helper()
	cfg.Timeout, cfg.AttemptTimeout = 5*time.Minute, 5*time.Minute
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func outcomeOf(result string, err error) string {
	_, failed := errors.AsType[*actor.Error](err)
	switch rejected, unknown := errors.Is(err, actor.ErrRejected), errors.Is(err, actor.ErrOutcomeUnknown); {
	case err == nil:
		return result
	case failed:
		return "failed"
	case rejected && !unknown:
		return "rejected"
	case unknown && !rejected:
		return "unknown"
	}
	return err.Error()
}

// Both libraries retry the same failures, and never report an unknown outcome as a rejection.
func TestCallOutcomes(t *testing.T) {
	t.Run("Go", func(t *testing.T) {
		endpoint := startScriptServer(t)
		var calls sync.WaitGroup
		for script, want := range callScripts() {
			tokens := 0
			token := func(context.Context) (string, error) { tokens++; return fmt.Sprint("token-", tokens), nil }
			object := newTestClient(t, Config{Endpoints: []string{endpoint}, Token: token}).Object("Script", script)
			if strings.HasPrefix(script, "nokey") {
				object = object.WithoutKeys()
			}
			calls.Go(func() {
				if got := outcomeOf(actor.Invoke[string](t.Context(), object, "run", nil)); got != want {
					t.Errorf("%q: outcome %s, want %s", script, got, want)
				}
			})
		}
		calls.Wait()
	})
	t.Run("TypeScript", func(t *testing.T) {
		if _, err := exec.LookPath("node"); err != nil || testing.Short() {
			t.Skip("needs Node.js")
		}
		scripts := slices.Sorted(maps.Keys(callScripts()))
		out, err := exec.Command("node", append([]string{"testdata/calls.mjs", startScriptServer(t)}, scripts...)...).CombinedOutput()
		outcomes := strings.Fields(string(out))
		if err != nil || len(outcomes) != len(scripts) {
			t.Fatalf("node: %v\n%s", err, out)
		}
		for i, script := range scripts {
			if want := callScripts()[script]; outcomes[i] != want {
				t.Errorf("%q: outcome %s, want %s", script, outcomes[i], want)
			}
		}
	})
}

// net/http would repeat a request with a key by itself if a reused connection breaks, and a Worker would
// then run twice.
func TestTransportDoesNotRepeatCalls(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch requests.Add(1) {
		case 1:
			fmt.Fprint(w, `"ok"`)
		case 2:
			panic(http.ErrAbortHandler)
		default:
			w.Header().Set(headerProblem, "overloaded")
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	object := newTestClient(t, Config{Endpoints: []string{server.URL}, MaxAttempts: 1}).Object("A", "a")
	for _, want := range []string{"ok", "unknown", "rejected"} {
		if got := outcomeOf(actor.Invoke[string](t.Context(), object, "run", nil)); got != want {
			t.Errorf("outcome %s, want %s", got, want)
		}
	}
}

// Calls move past a dead endpoint, go straight to the owner once it is known, and return to the
// endpoints when the owner fails.
func TestRouting(t *testing.T) {
	var owner *httptest.Server
	named := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get(headerDirect) != "" {
				w.Header().Set(headerOwnerURL, owner.URL)
			}
			w.Header().Set(headerSource, "object")
			fmt.Fprintf(w, `"%s %s"`, name, r.RequestURI)
		})
	}
	owner = httptest.NewServer(named("owner"))
	defer owner.Close()
	endpoint := httptest.NewServer(named("endpoint"))
	defer endpoint.Close()
	endpoints := []string{"http://127.0.0.1:1", endpoint.URL + "/"}
	expect := func(object Object, want string) {
		t.Helper()
		if got := outcomeOf(actor.Invoke[string](t.Context(), object, "run", nil)); got != want {
			t.Errorf("Invoke = %s, want %s", got, want)
		}
	}
	indirect := newTestClient(t, Config{Endpoints: endpoints, NoDirectRouting: true, MaxAttempts: 1})
	expect(indirect.Object("A", "a"), "rejected")
	expect(indirect.Object("A", "a"), "endpoint /objects/A/a/run")
	expect(indirect.Object("A", "a"), "endpoint /objects/A/a/run")

	c := newTestClient(t, Config{Endpoints: endpoints})
	expect(c.Object("A", "a/b"), "endpoint /objects/A/a%2Fb/run")
	expect(c.Object("A", "a/b"), "owner /objects/A/a%2Fb/run")
	expect(c.ObjectByID("A", "0f"), "endpoint /ids/A/0f/run")
	owner.Close()
	expect(c.Object("A", "a/b"), "endpoint /objects/A/a%2Fb/run")
	if base, direct := c.routes.route("/ids/A/0f"); direct {
		t.Errorf("another object is still routed to the failed owner %s", base)
	}
}

func TestOwnerWithoutTLSIsIgnored(t *testing.T) {
	routes := newTestClient(t, Config{Endpoints: []string{"https://example.com"}}).routes
	routes.learn("/objects/A/a", "https://example.com", "http://10.0.0.1:8080")
	if base, _ := routes.route("/objects/A/a"); base != "https://example.com" {
		t.Errorf("route = %s, want the endpoint", base)
	}
}

// A Worker responds to the paths of classes that the node does not have.
func TestNewIDOfUnknownClass(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	c, err := New(Config{Endpoints: []string{server.URL}, Transport: &http.Transport{DisableKeepAlives: true}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.NewID(t.Context(), "Missing")
	if failure, ok := errors.AsType[*Error](err); !ok || failure.Status != http.StatusNotFound {
		t.Errorf("NewID = %v, want an *Error with status 404", err)
	}
}

func TestInvalidEndpoints(t *testing.T) {
	for _, endpoints := range [][]string{nil, {"127.0.0.1:8080"}, {"ws://h"}, {"http://h", "http://h?x"}} {
		if _, err := New(Config{Endpoints: endpoints}); err == nil {
			t.Errorf("New with endpoints %q = nil, want an error", endpoints)
		}
	}
}

func TestStaleAt(t *testing.T) {
	now := time.Unix(1000, 0)
	for claims, want := range map[string]time.Duration{
		`{"exp":1100}`:            80 * time.Second,
		`{"exp":1050,"iat":950}`:  40 * time.Second,
		`{"exp":600,"iat":500}`:   80 * time.Second, // the local clock is ahead
		`{"exp":5100,"iat":5000}`: 80 * time.Second, // or behind
		`{"exp":900}`:             time.Second,
	} {
		if got := staleAt("h."+base64.RawURLEncoding.EncodeToString([]byte(claims))+".s", now).Sub(now); got != want {
			t.Errorf("a token with %s is stale after %v, want %v", claims, got, want)
		}
	}
	if got := staleAt("hf_key", now); !got.IsZero() {
		t.Errorf("an API key is stale at %v, want never", got)
	}
}
