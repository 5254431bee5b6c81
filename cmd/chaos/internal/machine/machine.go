package machine

import (
	"context"
	"encoding/json"
	"os"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/wire"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// followEvery bounds how long after Tell a node meets its conditions.
const followEvery = 50 * time.Millisecond

// Conditions are what is wrong with a node's machine. The zero value is nothing.
type Conditions struct {
	Ahead time.Duration        // sum of all jumps of the clock so far; it never shrinks
	Drift float64              // share by which the clock is too fast, or too slow if it is negative; above -1
	Links map[string]wire.Link // by the address of the other node
}

// Tell replaces the conditions in a file. Nobody reads a part of them.
func Tell(path string, c Conditions) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Machine has the conditions of a file. Any number of goroutines may use it.
type Machine struct {
	path  string
	clock func() time.Duration // the true one

	mu         sync.Mutex // guards the following fields
	conditions Conditions
	read       time.Duration // true time at which they were read
	drifted    time.Duration // until then
}

// New returns a machine with the conditions that the file has now. There need be no file yet.
func New(path string, clock func() time.Duration) *Machine {
	m := &Machine{path: path, clock: clock}
	m.load()
	return m
}

// Follow keeps the conditions up to date until ctx ends.
func (m *Machine) Follow(ctx context.Context) {
	for loadclient.Pause(ctx, followEvery) {
		m.load()
	}
}

func (m *Machine) load() {
	var c Conditions
	if text, err := os.ReadFile(m.path); err != nil || json.Unmarshal(text, &c) != nil {
		return // nothing was told yet
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.clock()
	m.drifted = m.driftLocked(now)
	m.conditions, m.read = c, now
}

// Clock returns the time with all jumps and all drift so far. It never goes back, as the time since boot does not.
func (m *Machine) Clock() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.clock()
	return now + m.conditions.Ahead + m.driftLocked(now)
}

func (m *Machine) driftLocked(now time.Duration) time.Duration {
	return m.drifted + time.Duration(float64(now-m.read)*m.conditions.Drift)
}

// Link returns the weather between this machine and an address.
func (m *Machine) Link(address string) wire.Link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.conditions.Links[address]
}
