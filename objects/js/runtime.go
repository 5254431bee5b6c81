package js

import (
	"cmp"
	_ "embed"
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"sync"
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

// Config says what JavaScript may use. Zero values are defaults.
type Config struct {
	// VMs is how many VMs the objects of a script share. Zero means four for each processor.
	VMs int
	// Workers is how many VMs the Worker of a script has. Zero means one for each processor.
	Workers int
	// MemoryBytes bounds the heap of each VM. Zero means DefaultMemoryBytes.
	MemoryBytes int64
	// CPU bounds how long JavaScript may execute for one event, if its bundle does not say
	// it. Zero means DefaultCPU.
	CPU time.Duration
	// Fetch makes requests to the outside. nil refuses them. It has to keep scripts from
	// addresses that are not for them.
	Fetch http.RoundTripper
	// ShowErrors has clients see what was thrown, with the places in the sources: for development.
	ShowErrors bool
	// Log gets what scripts say, and what goes wrong outside of an object. nil means slog.Default.
	Log *slog.Logger
}

// Runtime is what all scripts of a node share.
type Runtime struct {
	cfg    Config
	places *engine.Places // fewer than processors, so that the node is never starved
	began  time.Time
	heaps  heaps

	mu       sync.Mutex // guards the following fields
	scripts  map[*Script]struct{}
	prelude  engine.Code // compiled by the first Load, as is web
	web      *web.Prelude
	failures []Failure // the oldest first
}

// New returns a runtime without scripts. It starts nothing.
func New(cfg Config) *Runtime {
	cfg.VMs = cmp.Or(cfg.VMs, 4*runtime.GOMAXPROCS(0))
	cfg.Workers = cmp.Or(cfg.Workers, runtime.GOMAXPROCS(0))
	cfg.MemoryBytes = cmp.Or(cfg.MemoryBytes, DefaultMemoryBytes)
	cfg.CPU = min(cmp.Or(cfg.CPU, DefaultCPU), MaxCPU)
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	return &Runtime{
		cfg: cfg, places: engine.NewPlaces(0), began: time.Now(), scripts: make(map[*Script]struct{}),
		heaps: heaps{of: make(map[*vm]heap), changed: func(int64) {}},
	}
}

// age is a clock that is never set, and never 0.
func (rt *Runtime) age() time.Duration { return time.Since(rt.began) + 1 }

// Close closes all scripts. The node must have stopped.
func (rt *Runtime) Close() {
	rt.mu.Lock()
	scripts := rt.scripts
	rt.scripts = nil
	rt.mu.Unlock()
	for script := range scripts {
		script.abort()
		script.Close()
	}
}

// The three files are one module.
var (
	//go:embed prelude.js
	preludeSource string
	//go:embed state.js
	stateSource string
	//go:embed stubs.js
	stubsSource string
)

// compile makes what every VM gets before a script.
func (rt *Runtime) compile() error {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.web != nil {
		return nil
	}
	var err error
	if rt.prelude, err = engine.Compile("holdfast:objects", preludeSource+stateSource+stubsSource); err != nil {
		return fmt.Errorf("js: compile the classes of the runtime: %w", err)
	}
	rt.web, err = web.Compile()
	return err
}
