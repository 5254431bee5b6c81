package client

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxOwners limits the remembered owners, and the remembered failures. At the limit, an arbitrary
	// entry is forgotten.
	maxOwners = 65_536
	// avoidOwner is how long calls go through the endpoints after an owner's URL has failed. The URL
	// may be unreachable from this client for good.
	avoidOwner = 30 * time.Second
)

// routeTable chooses the base URL of each request.
type routeTable struct {
	mu        sync.Mutex // guards the following fields
	endpoints []string
	current   int                  // index into endpoints
	owners    map[string]string    // base URL by object path
	avoided   map[string]time.Time // by base URL: when it may be tried again
}

func newRouteTable() *routeTable {
	return &routeTable{owners: make(map[string]string), avoided: make(map[string]time.Time)}
}

func (t *routeTable) setEndpoints(endpoints []string) error {
	if len(endpoints) == 0 {
		return errors.New("client: no endpoints: want at least one URL such as http://127.0.0.1:8080")
	}
	trimmed := make([]string, len(endpoints))
	for i, endpoint := range endpoints {
		if trimmed[i] = strings.TrimSuffix(endpoint, "/"); !isBaseURL(endpoint) {
			return fmt.Errorf("client: endpoint %q: want a URL such as http://127.0.0.1:8080", endpoint)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.endpoints) > 0 {
		t.current = max(0, slices.Index(trimmed, t.endpoints[t.current]))
	}
	t.endpoints = trimmed
	return nil
}

func isBaseURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && !strings.ContainsAny(text, "?#")
}

func (t *routeTable) endpoint() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.endpoints[t.current]
}

// route returns the URL of the object's owner if it is known, and otherwise the current endpoint.
func (t *routeTable) route(object string) (base string, direct bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if owner, ok := t.owners[object]; ok && time.Now().After(t.avoided[owner]) {
		return owner, true
	}
	return t.endpoints[t.current], false
}

// learn remembers the owner that a response from base has named. It ignores an owner without TLS
// if base has it, because requests carry the token.
func (t *routeTable) learn(object, base, owner string) {
	if !isBaseURL(owner) || strings.HasPrefix(base, "https:") && !strings.HasPrefix(owner, "https:") {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	putBounded(t.owners, object, strings.TrimSuffix(owner, "/"))
}

// failed makes the next request avoid base, unless another failure has already done so.
func (t *routeTable) failed(base string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	putBounded(t.avoided, base, time.Now().Add(avoidOwner))
	if base == t.endpoints[t.current] {
		t.current = (t.current + 1) % len(t.endpoints)
	}
}

func putBounded[V any](m map[string]V, key string, value V) {
	if _, ok := m[key]; !ok && len(m) >= maxOwners {
		for other := range m {
			delete(m, other)
			break
		}
	}
	m[key] = value
}
