package deployments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

// Default and maximum of ScriptHostOptions.ReloadTimeout.
const (
	DefaultReloadTimeout = 30 * time.Second
	MaxReloadTimeout     = 5 * time.Minute
)

// readyTimeout is how long a request waits for a starting node to load its projects.
const readyTimeout = 10 * time.Second

// ScriptHost runs JavaScript projects on a node: it registers their classes and routes requests to
// their Workers.
type ScriptHost struct {
	runtime       *js.Runtime
	log           *slog.Logger
	goClasses     map[string]actor.Class // clients reach these directly, not through a Worker
	systemClasses map[string]actor.Class // registered whatever is deployed

	reloadTimeout time.Duration

	node *holdfast.Node // nil until Attach

	workerRemoved  atomic.Pointer[time.Time] // when a project last lost its Worker; nil if never
	stoppedWaiting atomic.Bool               // the node counts as ready even if no project has been activated

	ready     chan struct{} // closed by the first successful call of activate
	readyOnce sync.Once
	mu        sync.Mutex // serializes activate
	active    atomic.Pointer[[]runningReleases]
	reserved  atomic.Pointer[[]routeReservation] // for deployed projects that failed to load
	reloaded  chan struct{}                      // closed once all objects have stopped running replaced releases; guarded by mu
	retiring  sync.WaitGroup                     // goroutines that reload objects and close old releases
	activated chan struct{}                      // signals a change of active to cronHost.keepSynced
	crons     sync.WaitGroup                     // cronHost.keepSynced and the running scheduled handlers
	ctx       context.Context
	cancel    context.CancelFunc
}

// loadedRelease is a version of a project that this node has evaluated and can run.
type loadedRelease struct {
	hash   string
	bundle *bundle.Bundle
	script *js.Script
	routes routePatterns

	mu       sync.Mutex
	closed   bool
	requests sync.WaitGroup // counts running Worker requests; hold mu to call Add
}

// servesRequests reports whether clients reach the release through its Worker.
func (r *loadedRelease) servesRequests() bool { return r.script.HasWorker() && !r.bundle.Private }

// routeConflict returns a message for the user if both r and another project would get all requests, or "".
func (r *loadedRelease) routeConflict(projects []runningReleases) string {
	for _, running := range projects {
		other := running.release
		if other.bundle.Script != r.bundle.Script && other.servesRequests() && r.servesRequests() && len(other.routes)+len(r.routes) == 0 {
			return fmt.Sprintf("Project %s already gets all requests. Add 'routes' to the Wrangler configuration of %s. "+
				"If only bindings and cron triggers call one of the two, set its 'workers_dev' to false.", other.bundle.Script, r.bundle.Script)
		}
	}
	return ""
}

// exposesClasses reports whether clients reach the release's objects directly.
func (r *loadedRelease) exposesClasses() bool { return !r.script.HasWorker() && !r.bundle.Private }

// beginRequest counts a Worker request, unless the release is closed.
func (r *loadedRelease) beginRequest() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.requests.Add(1)
	}
	return !r.closed
}

// close rejects new Worker requests, waits for the running ones, and closes the script.
func (r *loadedRelease) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.requests.Wait()
	r.script.Close()
}

// ScriptHostOptions configure how a node runs JavaScript.
type ScriptHostOptions struct {
	// FetchAllow lists the private networks that fetch may reach.
	FetchAllow []netip.Prefix
	// FetchDial is set only by tests; see outbound.Config.Dial.
	FetchDial func(ctx context.Context, network, address string) (net.Conn, error)
	// ReloadTimeout is how long a busy object may keep running old code after a deployment.
	ReloadTimeout time.Duration
	// Development shows exceptions to clients, and lets fetch reach the node's own listeners.
	Development bool
}

// NewScriptHost returns a host without projects, and sets the route, the admin handlers, the
// readiness check and FinishWork of config. Call Attach once the node has started.
func NewScriptHost(config *holdfast.Config, options ScriptHostOptions) *ScriptHost {
	// Workers run in UTC. The engine reads TZ once, when it creates its first VM. Make Go read the
	// original TZ first, so that log timestamps keep the local time zone.
	_, _ = time.Now().Zone()
	_ = os.Setenv("TZ", "UTC0") // fails only for an invalid name
	var h *ScriptHost
	usageOf := func(limit events.Limit) func(used, capacity int64) {
		return func(used, capacity int64) { h.components().Host().ReportUsage(limit, used, capacity) } // no script runs before Attach
	}
	fetch := outbound.Config{
		Allow: options.FetchAllow, Dial: options.FetchDial,
		RequestUsage: usageOf(events.LimitOutboundRequests), SocketUsage: usageOf(events.LimitOutboundSockets),
	}
	if !options.Development {
		fetch.IsSelf = ownAddresses(config, options.FetchAllow)
	}
	config.Log, _ = activity.CaptureLog(cmp.Or(config.Log, slog.Default())) // the node serves the output of scripts with its own log
	h = &ScriptHost{
		runtime: js.New(js.Config{Log: config.Log, ShowErrors: options.Development, Fetch: outbound.New(fetch)}),
		log:     config.Log, goClasses: maps.Clone(config.Classes), reloadTimeout: options.ReloadTimeout,
		ready: make(chan struct{}), reloaded: make(chan struct{}), activated: make(chan struct{}, 1),
	}
	h.systemClasses = map[string]actor.Class{
		builtin.KVClassName: builtin.KVClass(), builtin.D1ClassName: builtin.D1Class(), builtin.CronClassName: builtin.CronClass(cronHost{h}),
	}
	close(h.reloaded)
	h.active.Store(new([]runningReleases))
	h.reserved.Store(new([]routeReservation))
	h.ctx, h.cancel = context.WithCancel(context.Background())
	config.HTTP.Route = h.route
	extras := node.ExtrasOf(&config.Internal)
	extras.AdminHandlers, extras.FormatScriptValue = h.inspectHandlers(nil), h.runtime.FormatValue
	finishOwn := config.FinishWork
	config.FinishWork = func(ctx context.Context) {
		h.runtime.AwaitWorkers(ctx)
		if finishOwn != nil {
			finishOwn(ctx)
		}
	}
	own := config.ReadyCheck
	config.ReadyCheck = func() error {
		if !h.isReady() && !h.stoppedWaiting.Load() {
			return errors.New("starting: loading JavaScript projects")
		}
		if own != nil {
			return own()
		}
		return nil
	}
	return h
}

// Attach connects the host to its started node. It registers the system classes at once, because
// other nodes may need the bundles and databases in this node's shards to load their projects.
func (h *ScriptHost) Attach(started *holdfast.Node) error {
	h.node = started
	budget := h.components().Budget() // heaps are outside the Go heap, and may take half of the budget
	h.runtime.LimitHeaps(budget.Limit()/2, func(delta int64) { budget.Add(membudget.Heaps, delta) })
	h.crons.Go(cronHost{h}.keepSynced)
	return started.SetClasses(h.systemClasses)
}

// components returns the parts of the node that its stable API does not expose.
func (h *ScriptHost) components() *node.Node { return (*node.Node)(h.node) }

// cluster returns the node's replication layer, which holds the metadata.
func (h *ScriptHost) cluster() *cluster.Node { return h.components().Cluster() }

func (h *ScriptHost) markReady() { h.readyOnce.Do(func() { close(h.ready) }) }

// isReady reports whether the first projects have been activated.
func (h *ScriptHost) isReady() bool {
	select {
	case <-h.ready:
		return true
	default:
		return false
	}
}

// release returns the running release of a project for a rollout key, or nil.
func (h *ScriptHost) release(project string, key []byte) *loadedRelease {
	for _, r := range *h.active.Load() {
		if r.release.bundle.Script == project {
			return r.releaseFor(key)
		}
	}
	return nil
}

// acquire is like release, but also counts a request. The caller must call requests.Done.
func (h *ScriptHost) acquire(project string, key []byte) *loadedRelease {
	for {
		if r := h.release(project, key); r == nil || r.beginRequest() { // a release is closed only after it was replaced
			return r
		}
	}
}

// load evaluates a bundle. The error includes the script's exception.
func (h *ScriptHost) load(ctx context.Context, b *bundle.Bundle, secrets map[string]string) (*loadedRelease, error) {
	hash, err := b.Hash()
	if err != nil {
		return nil, err
	}
	script, err := h.runtime.Load(ctx, b, js.LoadOptions{
		Name: qualifiedClassName, IDNames: b.IDNames(), Secrets: secrets, Version: hash[:12], Services: serviceResolver{h},
	})
	if err != nil {
		return nil, err
	}
	return &loadedRelease{hash: hash, bundle: b, script: script, routes: newRoutes(b.Routes)}, nil
}

// Run applies the D1 migrations of the bundles and makes them the only projects on the node. If Run
// fails, the previous code keeps running.
func (h *ScriptHost) Run(ctx context.Context, bundles ...*bundle.Bundle) (err error) {
	if err := CheckDistinct(bundles); err != nil {
		return err
	}
	now := *h.active.Load()
	var next []runningReleases
	defer func() {
		for _, r := range next {
			if err != nil && !slices.Contains(now, r) {
				r.release.script.Close()
			}
		}
	}()
	for _, b := range bundles {
		hash, err := b.Hash()
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(now, func(r runningReleases) bool { return r.release.hash == hash }); i >= 0 {
			next = append(next, now[i])
			continue
		}
		r, err := h.load(ctx, b, nil)
		if err != nil {
			return err
		}
		next = append(next, runningReleases{release: r})
	}
	for i, r := range next {
		if conflict := r.release.routeConflict(next[:i]); conflict != "" {
			return errors.New(conflict)
		}
	}
	for _, r := range next {
		if slices.Contains(now, r) {
			continue
		}
		if _, err := h.migrateDatabases(ctx, r.release.bundle); err != nil {
			return err
		}
	}
	return h.activate(next)
}

// CheckDistinct returns an error if two bundles belong to projects of the same name.
func CheckDistinct(bundles []*bundle.Bundle) error {
	for i, b := range bundles {
		if slices.ContainsFunc(bundles[:i], func(other *bundle.Bundle) bool { return other.Script == b.Script }) {
			return fmt.Errorf("two projects have the name %q: give each its own", b.Script)
		}
	}
	return nil
}

// activate replaces the running projects, or changes nothing if it fails. Active objects are
// reloaded in the background once idle. They keep their data, alarms and hibernating sockets.
func (h *ScriptHost) activate(next []runningReleases) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := *h.active.Load()
	if slices.Equal(last, next) {
		h.markReady()
		return nil
	}
	classes := maps.Clone(h.systemClasses)
	for _, r := range next {
		maps.Copy(classes, r.classes())
	}
	if err := h.node.SetClasses(classes); err != nil {
		return fmt.Errorf("register the projects' classes: %w", err)
	}
	if slices.ContainsFunc(last, func(old runningReleases) bool { return old.release.servesRequests() && !old.keepsWorkerIn(next) }) {
		h.workerRemoved.Store(new(time.Now()))
	}
	h.active.Store(&next)
	h.markReady()
	select {
	case h.activated <- struct{}{}:
	default:
	}
	before, reloaded := h.reloaded, make(chan struct{})
	h.reloaded = reloaded
	h.retiring.Go(func() {
		h.reloadObjects(last, next)
		<-before
		close(reloaded) // retire waits for old Worker requests, which must not delay later deployments
		h.retire(last, next)
	})
	for _, r := range next {
		if !slices.Contains(last, r) {
			h.log.Info("script activated", "script", r.release.bundle.Script, "version", r.release.hash[:12], "percent", cmp.Or(r.percent, 100),
				"classes", strings.Join(r.release.bundle.Classes(), " "))
			h.warnShadowed(r.release)
		}
	}
	return nil
}

// warnShadowed logs the classes that clients cannot reach because a Go class has the same name.
func (h *ScriptHost) warnShadowed(r *loadedRelease) {
	for _, class := range r.bundle.Classes() {
		if _, taken := h.goClasses[class]; taken && r.exposesClasses() {
			h.log.Warn("a Go class shadows this JavaScript class; rename it or add a Worker",
				"script", r.bundle.Script, "name", class)
		}
	}
}

// reloadObjects restarts the active objects whose release has changed.
func (h *ScriptHost) reloadObjects(last, next []runningReleases) {
	ctx, cancel := context.WithTimeout(h.ctx, h.reloadTimeout)
	defer cancel()
	now := make(map[string]runningReleases)
	for _, r := range next {
		for class := range r.release.script.Classes() {
			now[class] = r
		}
	}
	var wg sync.WaitGroup
	for _, was := range last {
		for class := range was.release.script.Classes() {
			is := now[class]
			wg.Go(func() {
				// An error means that the node is stopping.
				_ = h.node.Reload(ctx, class, func(id actor.ID) bool { return was.releaseFor(id[:]) != is.releaseFor(id[:]) })
			})
		}
	}
	wg.Wait()
}

// retire closes the replaced releases. All objects must have stopped running them.
func (h *ScriptHost) retire(last, next []runningReleases) {
	if h.ctx.Err() != nil {
		return // the host is closing, and runtime.Close closes all releases
	}
	kept := make(map[*loadedRelease]bool)
	for _, r := range next {
		kept[r.release], kept[r.stable] = true, true
	}
	for _, was := range last {
		for _, r := range []*loadedRelease{was.release, was.stable} {
			if r != nil && !kept[r] {
				r.close()
			}
		}
	}
}

// Close releases all scripts. The node must have stopped.
func (h *ScriptHost) Close() {
	h.markReady()
	h.cancel()
	h.crons.Wait()
	h.runtime.Close()
	h.retiring.Wait()
}

// qualifiedClassName returns the name under which a script's class is registered. The slash keeps
// clients from addressing the class directly.
func qualifiedClassName(script, class string) string {
	if script == bundle.NativeScript {
		return class
	}
	return script + "/" + class
}

// Validate evaluates the top-level code of a bundle in a temporary runtime, without a node.
func Validate(ctx context.Context, b *bundle.Bundle) error {
	runtime := js.New(js.Config{VMs: 1, Workers: 1})
	defer runtime.Close()
	_, err := runtime.Load(ctx, b, js.LoadOptions{Name: qualifiedClassName, IDNames: b.IDNames()})
	return err
}

// ownAddresses returns a function that reports whether a target is a local address that scripts
// must not fetch. The node's own listeners are always blocked. Every port of a non-loopback
// interface is blocked too, unless allow covers it. The ban on private networks is not enough for
// those interfaces, because they may have public addresses.
func ownAddresses(config *holdfast.Config, allow []netip.Prefix) func(netip.AddrPort) bool {
	listeners := []string{config.HTTPAddr, config.AdminAddr}
	if c := config.Cluster; c != nil {
		listeners = append(listeners, c.PeerAddr, c.GossipAddr)
	}
	return func(target netip.AddrPort) bool {
		port := ":" + strconv.Itoa(int(target.Port()))
		own := slices.ContainsFunc(listeners, func(address string) bool { return strings.HasSuffix(address, port) })
		allowed := slices.ContainsFunc(allow, func(network netip.Prefix) bool { return network.Contains(target.Addr()) })
		return (own || !allowed && !target.Addr().IsLoopback()) && isLocal(target.Addr())
	}
}

// isLocal reports whether ip belongs to this machine.
func isLocal(ip netip.Addr) bool {
	interfaces, _ := net.InterfaceAddrs() // on failure, private networks are still blocked
	return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(interfaces, func(address net.Addr) bool {
		network, ok := address.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}
