package peercheck

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// rolloutPause is the longest pause that is expected between two nodes of a rolling change. The alert
	// HoldfastSettingsDiffer has the same threshold.
	rolloutPause = 15 * time.Minute
	// maxNamedPeers limits the nodes that a problem lists.
	maxNamedPeers = 3
)

// digest replaces each value with a keyed hash, so that a weak secret cannot be guessed from a report.
func digest(secret []byte, settings map[string]string) map[string]string {
	digests := make(map[string]string, len(settings))
	for name, value := range settings {
		mac := hmac.New(sha256.New, secret)
		_, _ = fmt.Fprintf(mac, "holdfast setting %q %s", name, value) // never fails
		digests[name] = hex.EncodeToString(mac.Sum(nil)[:16])
	}
	return digests
}

// settingsComparison finds the settings in which a node is not part of a majority.
type settingsComparison struct {
	log *slog.Logger

	mu          sync.Mutex // guards the following fields
	own         map[string]string
	differences map[string]*difference
}

// difference describes one setting.
type difference struct {
	others []string // the peers with another value, sorted
	// digests holds the last digest of each node, also while the node restarts. This node's name is "".
	digests map[string]string
	since   time.Time // when a digest last changed
	warned  bool
}

// compare replaces the differences. peers has the digests of the nodes that have responded.
func (s *settingsComparison) compare(own map[string]string, peers map[string]map[string]string) {
	var began, lasting []string
	s.mu.Lock()
	next := make(map[string]*difference)
	for name, value := range own {
		digests, others := map[string]string{"": value}, []string(nil)
		for peer, settings := range peers {
			if other, ok := settings[name]; ok {
				if digests[peer] = other; other != value {
					others = append(others, peer)
				}
			}
		}
		if 2*len(others) < len(digests) {
			continue
		}
		d := s.differences[name]
		if d == nil {
			d, began = &difference{digests: make(map[string]string)}, append(began, name)
		}
		for node, value := range digests {
			if d.digests[node] != value {
				d.digests[node], d.since, d.warned = value, time.Now(), false
			}
		}
		if !d.warned && time.Since(d.since) >= rolloutPause {
			d.warned, lasting = true, append(lasting, name)
		}
		slices.Sort(others)
		d.others, next[name] = others, d
	}
	s.own, s.differences = own, next
	s.mu.Unlock()
	if slices.Sort(began); len(began) > 0 {
		s.log.Info("settings differ from those of other nodes, as is expected during a rolling change", "settings", strings.Join(began, ", "))
	}
	if slices.Sort(lasting); len(lasting) > 0 {
		s.log.Warn("settings still differ from those of other nodes", "settings", strings.Join(lasting, ", "), "for", rolloutPause)
	}
}

func (s *settingsComparison) problems() (problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.differences)) {
		others := s.differences[name].others
		nodes := strings.Join(others[:min(len(others), maxNamedPeers)], ", ")
		if len(others) > maxNamedPeers {
			nodes += fmt.Sprintf(" and %d more", len(others)-maxNamedPeers)
		}
		problems = append(problems, fmt.Sprintf("the setting %q differs from that of %s", name, nodes))
	}
	return problems
}

func (s *settingsComparison) durations() map[string]time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	durations := make(map[string]time.Duration, len(s.own))
	for name := range s.own {
		durations[name] = 0
	}
	for name, d := range s.differences {
		durations[name] = time.Since(d.since)
	}
	return durations
}
