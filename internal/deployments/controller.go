package deployments

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/internal/secrets"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Controller serves the deployment endpoints of the admin API and keeps its node running the
// projects that are deployed to the cluster.
type Controller struct {
	host       *ScriptHost
	registry   projectStore
	reconciler *reconciler
	tail       logTailService

	hasNode atomic.Bool        // Attach was called
	stop    context.CancelFunc // cancels the goroutines that Attach started
	wg      sync.WaitGroup
}

// NewController adds the controller's handlers and log capture to config. Secrets are encrypted
// with key, and are unavailable if key is nil. Call Attach once the node has started.
func NewController(config *holdfast.Config, options ScriptHostOptions, key *holdfast.Key) (*Controller, error) {
	credentials := (*link.Credentials)(key)
	ring := secrets.NewKeyring(credentials)
	if _, err := ring.Keys(); err != nil { // the first call makes the keyring remember the initial keys
		return nil, err
	}
	capture := new(logCapture)
	config.Log = capture.wrap(cmp.Or(config.Log, slog.Default()))
	host := NewScriptHost(config, options)
	maps.Copy(host.systemClasses, map[string]actor.Class{bundleClassName: newBundleClass(), tailBufferClass: newTailBufferClass()})
	c := &Controller{host: host, registry: projectStore{host, ring.Keys}, tail: logTailService{host, capture}}
	c.reconciler = &reconciler{
		host: host, registry: c.registry, capture: capture,
		loaded: make(map[versionAndSecrets]*loadedRelease), lastReport: make(map[string]TrialLoadReport),
	}
	own := config.Problems
	if config.Problems = c.reconciler.Problems; own != nil {
		config.Problems = func() []string { return slices.Concat(own(), c.reconciler.Problems()) }
	}
	extras := node.ExtrasOf(&config.Internal)
	extras.AdminHandlers = c.adminHandlers()
	maps.Copy(extras.AdminHandlers, host.inspectHandlers(c.registry.fetchByPrefix))
	if key != nil {
		credentials.OnRotation(c.reencrypt)
	}
	return c, nil
}

// reencryptTimeout limits an attempt to re-encrypt secrets, because shutdown waits for the attempt.
const reencryptTimeout = 3 * time.Second

func (c *Controller) reencrypt() error {
	if !c.hasNode.Load() {
		return errors.New("the node is starting")
	}
	ctx, cancel := context.WithTimeout(c.host.ctx, reencryptTimeout)
	defer cancel()
	return c.registry.reencrypt(ctx)
}

// Attach starts the controller and waits up to 10 s for the deployed projects to load.
func (c *Controller) Attach(ctx context.Context, started *holdfast.Node) error {
	if err := c.host.Attach(started); err != nil {
		return err
	}
	c.hasNode.Store(true)
	working, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.stop = stop
	c.wg.Go(func() { c.reconciler.run(working) })
	c.wg.Go(func() { c.tail.forward(working) })
	if !c.host.awaitReady(ctx) {
		// A project that no node can load must not take the Go classes and the admin API out of service.
		c.host.stoppedWaiting.Store(true)
		c.host.log.Warn("deployed projects are not loaded yet; their requests get 503 until they are")
	}
	if err := c.reencrypt(); err != nil { // the keys may have been changed while the node was down
		c.host.log.Warn("key rotation step not finished: secrets are not re-encrypted yet; retrying", "error", err)
	}
	return ctx.Err()
}

// Close stops the controller. The node must have stopped.
func (c *Controller) Close() {
	if c.stop != nil {
		c.stop()
		c.wg.Wait()
	}
	c.host.Close()
}
