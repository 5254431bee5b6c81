package gossip

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Join attempts back off exponentially while no seed responds. After a success they repeat every
// rejoinInterval, so that the sides of a healed partition find each other.
const (
	minJoinBackoff = 200 * time.Millisecond
	maxJoinBackoff = 10 * time.Second
	rejoinInterval = 30 * time.Second
	resolveTimeout = 5 * time.Second
)

// Resolver is the subset of net.Resolver that SeedDiscovery uses.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// SeedDiscovery discovers peers from a list of addresses or DNS names, which need not resolve yet.
type SeedDiscovery struct {
	Targets  []string // host:port, host, or a DNS name with SRV records
	Port     int      // default port
	Resolver Resolver
	Quiet    bool // log failures at debug level only
	Log      *slog.Logger

	lastError atomic.Pointer[string] // nil after a successful attempt
}

// LastError explains why the last attempt reached no seed. It is empty after a success.
func (s *SeedDiscovery) LastError() string {
	if reason := s.lastError.Load(); reason != nil {
		return *reason
	}
	return ""
}

// decryptErrorText is memberlist's error for a message encrypted with an unknown key.
const decryptErrorText = "no installed keys could decrypt the message"

func formatJoinError(err error) string {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var texts []string
		for _, err := range joined.Unwrap() {
			texts = append(texts, formatJoinError(err))
		}
		return strings.Join(texts, "; ")
	}
	all := []error{err}
	if several, ok := errors.AsType[interface {
		error
		WrappedErrors() []error
	}](err); ok {
		all = several.WrappedErrors()
	}
	var words []string
	for _, err := range all {
		text := strings.ReplaceAll(err.Error(), decryptErrorText, "peer uses a different cluster key")
		words = append(words, strings.Join(strings.Fields(text), " "))
	}
	return strings.Join(words, "; ")
}

// Run contacts the seed addresses repeatedly until ctx ends.
func (s *SeedDiscovery) Run(ctx context.Context, m *MemberTracker) {
	for failures := 1; ; failures++ {
		pause := retry.Backoff{First: minJoinBackoff, Max: maxJoinBackoff}.After(failures)
		reached, err := s.joinOnce(ctx, m)
		reason := "no peer responded"
		if err != nil {
			reason = formatJoinError(err)
		}
		switch {
		case ctx.Err() != nil:
			return
		case reached > 0:
			failures = 0
			s.lastError.Store(nil)
		case pause == maxJoinBackoff && !s.Quiet:
			s.Log.Warn("no join address reachable", "join", strings.Join(s.Targets, ","), "error", reason)
		default:
			s.Log.Debug("no join address reachable", "join", strings.Join(s.Targets, ","), "error", reason)
		}
		if reached == 0 {
			s.lastError.Store(&reason)
		}
		wait := pause + rand.N(pause/2) //nolint:gosec // jitter needs no secret
		if reached > 0 {
			wait = m.Scale(rejoinInterval)
		}
		if !retry.Sleep(ctx, wait) {
			return
		}
	}
}

// joinOnce resolves all targets and joins every address except this node's own.
func (s *SeedDiscovery) joinOnce(ctx context.Context, m *MemberTracker) (reached int, err error) {
	var addresses []string
	for _, target := range s.Targets {
		found, failure := s.resolve(ctx, target)
		if failure != nil {
			err = failure
		}
		for _, address := range found {
			if address != m.self {
				addresses = append(addresses, address)
			}
		}
	}
	if len(addresses) == 0 {
		return 0, err
	}
	return m.join(ctx, addresses)
}

// resolve returns all addresses of a target. A target without a port is first looked up as an SRV
// name.
func (s *SeedDiscovery) resolve(ctx context.Context, target string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	host, port, err := splitPort(target)
	if err == nil {
		return s.lookup(ctx, host, port)
	}
	host, port = strings.Trim(target, "[]"), s.Port
	if _, records, err := s.Resolver.LookupSRV(ctx, "", "", host); err == nil && len(records) > 0 {
		var all []string
		for _, r := range records {
			found, failure := s.lookup(ctx, strings.TrimSuffix(r.Target, "."), int(r.Port))
			if failure != nil {
				err = failure
			}
			all = append(all, found...)
		}
		return all, err
	}
	return s.lookup(ctx, host, port)
}

func (s *SeedDiscovery) lookup(ctx context.Context, host string, port int) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{net.JoinHostPort(host, strconv.Itoa(port))}, nil
	}
	found, err := s.Resolver.LookupHost(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("cluster: resolve %s: %w", host, err)
	}
	for i := range found {
		found[i] = net.JoinHostPort(found[i], strconv.Itoa(port))
	}
	return found, nil
}

const addrCacheFile = "gossip.json"

const maxCachedAddrs = 32

// addrCache holds the last known gossip addresses of peers. It lets a node without seeds, usually
// the first of its cluster, find its peers quickly after a restart. An unreadable cache is ignored.
type addrCache struct {
	Version   int      `json:"version"`
	Addresses []string `json:"addresses"`
}

const addrCacheVersion = 1

// LoadAddrs returns the cached gossip addresses, if any.
func LoadAddrs(dir *datadir.Dir) []string {
	data, err := dir.Read(addrCacheFile)
	if err != nil {
		return nil
	}
	return decodeAddrCache(data)
}

func decodeAddrCache(data []byte) []string {
	var r addrCache
	if json.Unmarshal(data, &r) != nil || r.Version != addrCacheVersion || len(r.Addresses) > maxCachedAddrs {
		return nil
	}
	for _, address := range r.Addresses {
		host, _, err := splitPort(address)
		if err != nil || net.ParseIP(host) == nil {
			return nil
		}
	}
	return r.Addresses
}

// SaveAddrs caches gossip addresses for the next start.
func SaveAddrs(dir *datadir.Dir, addresses []string) error {
	data, err := json.Marshal(addrCache{Version: addrCacheVersion, Addresses: addresses})
	if err != nil {
		return fmt.Errorf("cluster: encode addresses: %w", err)
	}
	if err := dir.Replace(addrCacheFile, append(data, '\n')); err != nil {
		return fmt.Errorf("cluster: store addresses: %w", err)
	}
	return nil
}
