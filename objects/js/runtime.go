package js

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// Defaults of a Config.
const (
	DefaultMemoryBytes = 128 << 20
	DefaultCPU         = 30 * time.Second
	MaxCPU             = 5 * time.Minute
)

// Config sets the resources of the JavaScript runtime. Zero values select defaults.
type Config struct {
	// VMs is how many VMs the objects of a script share. Zero means four for each processor.
	VMs int
	// Workers is how many VMs the Worker of a script has. Zero means one for each processor.
	Workers int
	// MemoryBytes limits the heap of each VM. Zero means DefaultMemoryBytes.
	MemoryBytes int64
	// CPU limits the execution time per handler, unless the bundle sets its own limit. Zero means
	// DefaultCPU.
	CPU time.Duration
	// Fetch sends outgoing requests, and must block addresses that scripts may not reach. If it is
	// nil, fetch fails.
	Fetch http.RoundTripper
	// ShowErrors sends exceptions with stack traces to clients. It is meant for development.
	ShowErrors bool
	// Log receives console output and uncaught exceptions. If it is nil, slog.Default is used.
	Log *slog.Logger
}

// Runtime holds the state that all scripts of a node share.
type Runtime struct {
	cfg       Config
	scheduler *engine.Scheduler // keeps long turns off one processor, so that scripts cannot starve the node
	began     time.Time
	heaps     heapBudget
	formatter formatter

	queuedSocketBytes   atomic.Int64 // see sendQueue
	arrivingSocketBytes atomic.Int64 // see clientConn.read
	serviceCounters     serviceCounters

	mu       sync.Mutex // guards the following fields
	scripts  map[*Script]struct{}
	prelude  engine.CompiledModule // prelude and web are compiled by the first call of Load
	web      *web.Prelude
	failures []UncaughtError // the oldest first
}

// New returns a runtime without scripts. It starts nothing.
func New(cfg Config) *Runtime {
	cfg.VMs = cmp.Or(cfg.VMs, 4*runtime.GOMAXPROCS(0))
	cfg.Workers = cmp.Or(cfg.Workers, runtime.GOMAXPROCS(0))
	cfg.MemoryBytes = cmp.Or(cfg.MemoryBytes, DefaultMemoryBytes)
	cfg.CPU = min(cmp.Or(cfg.CPU, DefaultCPU), MaxCPU)
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	return &Runtime{
		cfg: cfg, scheduler: engine.NewScheduler(0), began: time.Now(), scripts: make(map[*Script]struct{}),
		heaps: heapBudget{of: make(map[*vm]heapUsage), changed: func(int64) {}},
	}
}

// age returns a monotonic, nonzero timestamp.
func (rt *Runtime) age() time.Duration { return time.Since(rt.began) + 1 }

// workerPollInterval is how often AwaitWorkers looks for unfinished work.
const workerPollInterval = 20 * time.Millisecond

// AwaitWorkers returns when ctx ends, or when no Worker has a running handler, an unfinished call or an
// unsettled waitUntil promise. A stopping node calls it while objects can still be reached.
func (rt *Runtime) AwaitWorkers(ctx context.Context) {
	poll := time.NewTicker(workerPollInterval)
	defer poll.Stop()
	for {
		rt.mu.Lock()
		scripts := slices.Collect(maps.Keys(rt.scripts))
		rt.mu.Unlock()
		if !slices.ContainsFunc(scripts, func(s *Script) bool { return slices.ContainsFunc(s.workerRequests(), (*workerRequest).working) }) {
			return
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}

// Close closes all scripts. The node must have stopped.
func (rt *Runtime) Close() {
	rt.formatter.close()
	rt.mu.Lock()
	scripts := rt.scripts
	rt.scripts = nil
	rt.mu.Unlock()
	for script := range scripts {
		script.abort() // all of them first, because their requests can wait for each other
	}
	for script := range scripts {
		script.Close()
	}
}

// These files are concatenated into one JavaScript module.
var (
	//go:embed prelude.js
	preludeSource string
	//go:embed state.js
	stateSource string
	//go:embed stubs.js
	stubsSource string
	//go:embed stores.js
	storesSource string
	//go:embed entrypoints.js
	entrypointsSource string
	//go:embed targets.js
	targetsSource string
)

// compile compiles the preludes of this package and of package web, unless that was already done.
func (rt *Runtime) compile() error {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.web != nil {
		return nil
	}
	var err error
	source := preludeSource + stateSource + stubsSource + targetsSource + storesSource + entrypointsSource
	if rt.prelude, err = engine.Compile("holdfast:objects", source); err != nil {
		return fmt.Errorf("js: compile the prelude: %w", err)
	}
	rt.web, err = web.Compile()
	return err
}
