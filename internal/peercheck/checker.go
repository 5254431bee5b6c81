package peercheck

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

const (
	reportPath = "/peercheck"
	// pollTimeout also limits the error of a reading of a peer's clock.
	pollTimeout = time.Second
	// The pauses between two checks, in Raft heartbeat timeouts: 30 s by default, and 3 s while the node
	// has a problem or a peer does not respond.
	idleHeartbeats, alertHeartbeats = 60, 6
	// storeInterval is how often the node stores the time.
	storeInterval = 10 * time.Minute
	// declineTimeout limits one attempt to hand the shards over.
	declineTimeout = 10 * time.Second
)

// Config connects a Checker to its node.
type Config struct {
	Node  *cluster.Node
	Peers *peers.AdminRPC // nil on a standalone node
	Clock *clock.Monitor
	// ClockChanged is called when the clock was set or is judged differently. It must not block.
	ClockChanged func()
	// Settings returns the settings that must be the same on all nodes, by name. They may be secret. A
	// setting is compared among the nodes that have it.
	Settings func() map[string]string
	Log      *slog.Logger
}

// report is a node's response to a poll.
type report struct {
	Clock    clock.Report      `json:"clock"`
	Settings map[string]string `json:"settings"` // digests by name
}

// Checker runs the checks of one node.
type Checker struct {
	// Immutable after Start.
	cfg      Config
	settings *settingsComparison
	stop     context.CancelFunc
	running  sync.WaitGroup

	// Owned by run.
	state  clock.State
	stored time.Time // when the time was last stored; zero if that is due
}

// New tells the clock monitor the node's stored time. Call it before cfg.Peers.Serve.
func New(cfg Config) *Checker {
	c := &Checker{cfg: cfg, settings: &settingsComparison{log: cfg.Log}, state: clock.State{Trusted: true}}
	if stored, err := cfg.Node.StoredTime(); err != nil {
		cfg.Log.Warn("ignoring the stored time", "error", err)
	} else if !stored.IsZero() {
		cfg.Clock.Resume(stored)
	}
	if cfg.Peers != nil {
		cfg.Peers.HandlePoll(reportPath, func(*http.Request) (any, error) {
			return report{Settings: c.digests(), Clock: cfg.Clock.Report()}, nil
		})
	}
	return c
}

func (c *Checker) digests() map[string]string { return digest(c.cfg.Node.IDSecret(), c.cfg.Settings()) }

// Start asks the peers once, which takes at most a second, and then keeps checking until Close. Call it
// before the node can own shards.
func (c *Checker) Start(ctx context.Context) {
	complete := c.poll(ctx)
	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	c.running.Go(func() { c.run(ctx, complete) })
}

// Close ends the checks and stores the time. Call it before the cluster is closed.
func (c *Checker) Close() {
	if c.stop == nil {
		return
	}
	c.stop()
	c.running.Wait()
	c.storeTime()
}

// Problems returns what is wrong with the node's clock and settings, one sentence each.
func (c *Checker) Problems() (problems []string) {
	if problem := c.cfg.Clock.Problem(); problem != "" {
		problems = append(problems, problem)
	}
	return append(problems, c.settings.problems()...)
}

// Differences returns, for each setting that differs from that of most nodes, the time for which no node
// has changed it, and 0 for the other settings.
func (c *Checker) Differences() map[string]time.Duration { return c.settings.durations() }

func (c *Checker) run(ctx context.Context, complete bool) {
	for {
		c.applyClock(ctx)
		pause := idleHeartbeats * c.cfg.Node.HeartbeatTimeout()
		if !complete || len(c.Problems()) > 0 {
			pause = alertHeartbeats * c.cfg.Node.HeartbeatTimeout()
		}
		select {
		case <-time.After(pause):
		case <-c.cfg.Clock.Jumped():
		case <-ctx.Done():
			return
		}
		complete = c.poll(ctx)
	}
}

// poll reports whether every live peer has responded.
func (c *Checker) poll(ctx context.Context) (complete bool) {
	others := c.cfg.Node.Peers()
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var mu sync.Mutex // guards settings
	var polls sync.WaitGroup
	settings := make(map[string]map[string]string)
	for _, peer := range others {
		polls.Go(func() {
			var r report
			name, began := string(peer.Node), time.Now()
			if c.cfg.Peers.Poll(ctx, name, reportPath, &r) != nil || time.Since(began) > pollTimeout { // this process may have been paused
				return
			}
			c.cfg.Clock.Observe(name, r.Clock)
			mu.Lock()
			defer mu.Unlock()
			settings[name] = r.Settings
		})
	}
	polls.Wait()
	c.settings.compare(c.digests(), settings)
	return len(settings) == len(others)
}

// applyClock acts on the judgment of the clock. An outvoted node gives its shards away, because the code
// of their objects reads the clock too.
func (c *Checker) applyClock(ctx context.Context) {
	last, state := c.state, c.cfg.Clock.State()
	if c.state = state; state != last {
		c.stored = time.Time{}
		c.cfg.ClockChanged()
	}
	if problem := c.cfg.Clock.Problem(); last.Trusted && !state.Trusted {
		c.cfg.Log.Warn("clock not trusted; nothing expires by it, and overdue alarms may wait", "reason", problem)
	} else if !last.Trusted && state.Trusted {
		c.cfg.Log.Info("clock trusted again")
	}
	ctx, cancel := context.WithTimeout(ctx, declineTimeout)
	defer cancel()
	if err := c.cfg.Node.Decline(ctx, state.Outvoted); err != nil {
		c.cfg.Log.Debug("could not hand over all shards; retrying", "error", err)
	}
	if c.stored.IsZero() || time.Since(c.stored) >= storeInterval {
		c.storeTime()
	}
}

// storeTime stores only a trusted time, so that a short run with a wrong clock leaves no trace.
func (c *Checker) storeTime() {
	now := c.cfg.Clock.Read()
	if !now.Trusted {
		return
	}
	c.stored = time.Now()
	if err := c.cfg.Node.StoreTime(now.Earliest); err != nil {
		c.cfg.Log.Warn("could not store the time", "error", err)
	}
}
