package hostfault

import (
	"context"
	"encoding/json"
	"os"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/netfault"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const pollInterval = 50 * time.Millisecond

// Conditions are the clock and network faults of a node. The zero value means none.
type Conditions struct {
	Ahead time.Duration                       // sum of all clock jumps; never decreases
	Drift float64                             // clock rate error: -0.05 runs 5% slow; must be greater than -1
	Links map[string]netfault.LinkImpairments // keyed by the peer's address
}

// Write atomically replaces the conditions in a file.
func Write(path string, c Conditions) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Injector applies the Conditions that it reads from a file. It is safe for concurrent use.
type Injector struct {
	path  string
	clock func() time.Duration // the real clock

	mu         sync.Mutex // guards the following fields
	conditions Conditions
	read       time.Duration // real time at which the conditions were read
	drifted    time.Duration // drift accumulated up to that time
}

// New returns an injector for the file at path, which need not exist yet.
func New(path string, clock func() time.Duration) *Injector {
	m := &Injector{path: path, clock: clock}
	m.load()
	return m
}

// Poll reloads the conditions until ctx ends.
func (m *Injector) Poll(ctx context.Context) {
	for retry.Sleep(ctx, pollInterval) {
		m.load()
	}
}

func (m *Injector) load() {
	var c Conditions
	if text, err := os.ReadFile(m.path); err != nil || json.Unmarshal(text, &c) != nil {
		return // the file has not been written yet
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.clock()
	m.drifted = m.driftLocked(now)
	m.conditions, m.read = c, now
}

// Clock returns the monotonic time, including all jumps and drift so far.
func (m *Injector) Clock() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.clock()
	return now + m.conditions.Ahead + m.driftLocked(now)
}

func (m *Injector) driftLocked(now time.Duration) time.Duration {
	return m.drifted + time.Duration(float64(now-m.read)*m.conditions.Drift)
}

// Link returns the impairments of the link to an address.
func (m *Injector) Link(address string) netfault.LinkImpairments {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.conditions.Links[address]
}
