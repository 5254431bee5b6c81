package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

const (
	refreshInterval = 5 * time.Minute
	// minRefreshInterval limits the fetches that clients can cause with unknown key IDs.
	minRefreshInterval = 30 * time.Second
	retryInterval      = 5 * time.Second // while there are no keys
	// maxKeyAge is how long keys are used while the issuer is unreachable.
	maxKeyAge        = 24 * time.Hour
	fetchTimeout     = 5 * time.Second
	maxDocumentBytes = 1 << 20
	maxRedirects     = 3
)

// remoteKeys keeps a copy of an issuer's JWKS. No request ever waits for a fetch.
type remoteKeys struct {
	issuer  string
	url     string // empty for discovery
	client  *http.Client
	log     *slog.Logger
	wanted  chan struct{} // capacity 1; a token has named an unknown key
	fetched atomic.Pointer[fetchedKeys]

	failing bool // the last fetch failed; owned by the caller of refresh
}

type fetchedKeys struct {
	keys     *keySet // nil before the first successful fetch
	document string
	at       time.Time
}

func newRemoteKeys(cfg JWTConfig, transport http.RoundTripper, log *slog.Logger) *remoteKeys {
	if transport == nil {
		transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	}
	redirect := func(r *http.Request, via []*http.Request) error {
		if len(via) > maxRedirects {
			return errors.New("too many redirects")
		}
		return checkKeyURL(r.URL.String())
	}
	k := &remoteKeys{
		issuer: cfg.Issuer, url: cfg.JWKS, log: log, wanted: make(chan struct{}, 1),
		client: &http.Client{Transport: transport, Timeout: fetchTimeout, CheckRedirect: redirect},
	}
	k.fetched.Store(&fetchedKeys{at: time.Now()})
	return k
}

func isURL(location string) bool { return strings.Contains(location, "://") }

// checkKeyURL rejects a URL whose content an attacker on the network could replace.
func checkKeyURL(text string) error {
	u, err := url.Parse(text)
	if err == nil && u.Host != "" {
		ip, _ := netip.ParseAddr(u.Hostname())
		if u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || ip.IsLoopback()) {
			return nil
		}
	}
	return fmt.Errorf("is %q: want an https URL, or an http URL on loopback", redactURL(text))
}

// redactURL returns a URL without the parts that may hold a secret: its user information and query.
func redactURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Opaque != "" || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") && u.User == nil {
		return "(not shown)" // an unescaped character in a password may have moved it to another part
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

// current returns nil if there are no keys, or if they are older than maxKeyAge.
func (k *remoteKeys) current() *keySet {
	if f := k.fetched.Load(); time.Since(f.at) < maxKeyAge {
		return f.keys
	}
	return nil
}

// requestRefresh asks run for an early fetch.
func (k *remoteKeys) requestRefresh() {
	select {
	case k.wanted <- struct{}{}:
	default:
	}
}

// run refreshes the keys until ctx is done.
func (k *remoteKeys) run(ctx context.Context) {
	var requested time.Time // of the last fetch on request
	for {
		pause, wanted := refreshInterval, k.wanted
		switch {
		case k.current() == nil:
			pause, wanted = retryInterval, nil
		case k.failing:
			pause, wanted = minRefreshInterval, nil
		}
		select {
		case <-time.After(pause):
		case <-wanted:
			select {
			case <-time.After(time.Until(requested.Add(minRefreshInterval))):
			case <-ctx.Done():
				return
			}
			requested = time.Now()
		case <-ctx.Done():
			return
		}
		k.refresh(ctx)
	}
}

// refresh fetches the keys. If that fails, the previous keys stay in use.
func (k *remoteKeys) refresh(ctx context.Context) {
	err := k.fetch(ctx)
	switch {
	case err != nil && !k.failing && ctx.Err() == nil:
		k.log.Error("cannot fetch the issuer's signing keys; retrying", "has_keys", k.current() != nil, "error", err)
	case err == nil && k.failing:
		k.log.Info("fetched the issuer's signing keys")
	}
	k.failing = err != nil
}

func (k *remoteKeys) fetch(ctx context.Context) (err error) {
	location := k.url
	if location == "" {
		if location, err = k.discover(ctx); err != nil {
			return err
		}
	}
	next := &fetchedKeys{at: time.Now()}
	if next.document, err = k.get(ctx, location); err != nil {
		return err
	}
	if last := k.fetched.Load(); last.keys != nil && last.document == next.document {
		next.keys = last.keys // keeps the cached tokens valid
	} else if next.keys, err = jwksParser(k.log)(next.document); err != nil {
		return fmt.Errorf("%s: %w", redactURL(location), err)
	}
	k.fetched.Store(next)
	return nil
}

// discover returns the URL of the JWKS, following OpenID Connect Discovery 1.0.
func (k *remoteKeys) discover(ctx context.Context) (string, error) {
	location := strings.TrimSuffix(k.issuer, "/") + "/.well-known/openid-configuration"
	document, err := k.get(ctx, location)
	if err != nil {
		return "", err
	}
	location = redactURL(location)
	var provider struct {
		Issuer string `json:"issuer"`
		JWKS   string `json:"jwks_uri"`
	}
	if err := json.Unmarshal([]byte(document), &provider); err != nil {
		return "", fmt.Errorf("%s: %w", location, err)
	}
	if provider.Issuer != k.issuer {
		return "", fmt.Errorf("%s: the issuer is %q, but %q is configured", location, provider.Issuer, redactURL(k.issuer))
	}
	if err := checkKeyURL(provider.JWKS); err != nil {
		return "", fmt.Errorf("%s: jwks_uri %w", location, err)
	}
	return provider.JWKS, nil
}

func (k *remoteKeys) get(ctx context.Context, location string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	var response *http.Response
	if err == nil {
		response, err = k.client.Do(request)
	}
	location = redactURL(location)
	if quoting, ok := errors.AsType[*url.Error](err); ok {
		err = quoting.Err
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", location, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxDocumentBytes+1))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", location, err)
	case response.StatusCode != http.StatusOK:
		return "", fmt.Errorf("%s: status %d", location, response.StatusCode)
	case len(body) > maxDocumentBytes:
		return "", fmt.Errorf("%s: the response exceeds %d bytes", location, maxDocumentBytes)
	}
	return string(body), nil
}
