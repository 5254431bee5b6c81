package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/durable"
	"github.com/holdfast-dev/holdfast/actor/internal/errorlog"
	"github.com/holdfast-dev/holdfast/actor/internal/gateways"
	"github.com/holdfast-dev/holdfast/actor/internal/presence"
	"github.com/holdfast-dev/holdfast/actor/internal/quarantine"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// Config configures a [Host].
type Config struct {
	Classes   map[string]actor.Class
	Secret    []byte // the cluster's ID secret
	Store     *store.Store
	Committer Committer
	ShardOf   func(actor.ID) uint32
	// Start is the node's start number, which increases with each restart. Gateway numbers derive
	// from it.
	Start uint64
	// Network reaches objects on other nodes. It must be ready before SetOwnership is first called.
	// It is nil for a standalone node.
	Network record.Network
	// Clock judges the wall clock. nil means that it is always right.
	Clock Clock
	Log   *slog.Logger

	IdleTimeout    time.Duration     // default for Class.IdleTimeout; 0 means DefaultIdleTimeout
	MaxActivations int               // how many objects of default size fit in memory; 0 means DefaultMaxActivations
	KeyTTL         time.Duration     // retention of chosen idempotency keys; 0 means idempotency.DefaultTTL
	StorageBytes   int64             // default for Class.StorageBytes; 0 means no quota
	Budget         *membudget.Budget // nil means a private budget of the default size
	Events         events.Hooks
	Tracer         *tracing.Tracer // nil disables tracing
	// OnUnhealthy, if not nil, is called once when the node should be drained and restarted. It
	// must not block.
	OnUnhealthy func(reason string)

	// fault holds the injected bugs; see WithFaults.
	fault fault.Set
}

// Defaults of Config.
const (
	DefaultIdleTimeout    = 60 * time.Second
	DefaultMaxActivations = 200_000
)

// Host runs the objects of the shards that its node owns.
type Host struct {
	// Immutable.
	classes   *registry.Registry
	store     *store.Store
	committer *batchCommitter
	log       *slog.Logger
	budget    *membudget.Budget
	events    events.Hooks
	tracer    *tracing.Tracer // may be nil
	network   record.Network
	fault     fault.Set // empty except in tests

	activations *activationTable
	shards      *ShardOwnership
	gateways    *gateways.Registry
	sockets     *GatewayAPI
	presence    *presence.Table
	alarms      *alarmScheduler
	keys        *idempotencySweeper
	calls       *durable.Service
	quarantines *quarantine.Tracker
	runners     *runnerPool
	conns       *sqlConnCache
	callOrder   *callorder.Sequencer
	throttle    *writeThrottle
	work        *workTracker

	recentErrors errorlog.Log
	limitLog     limitLog
	frameFloor   frameFloor
}

func (c *Config) setDefaults() {
	if c.IdleTimeout <= 0 {
		c.IdleTimeout = DefaultIdleTimeout
	}
	if c.MaxActivations <= 0 {
		c.MaxActivations = DefaultMaxActivations
	}
	if c.KeyTTL <= 0 {
		c.KeyTTL = idempotency.DefaultTTL
	}
	if c.Clock == nil {
		c.Clock = correctClock{}
	}
	if c.Budget == nil {
		c.Budget = membudget.New(membudget.DefaultLimit)
	}
}

// New starts a host. It owns no shard until [ShardOwnership.SetOwnership] is called.
func New(cfg Config) (*Host, error) {
	cfg.setDefaults()
	alarms, expiries := schedule.NewTimer(), schedule.NewTimer()
	committer := &batchCommitter{cfg.Committer, cfg.Store}
	classes, err := registry.New(registry.Config{
		Static: cfg.Classes, Secret: cfg.Secret, IdleTimeout: cfg.IdleTimeout, StorageBytes: cfg.StorageBytes,
	})
	if len(cfg.Secret) != record.IDSecretBytes {
		err = errors.Join(err, fmt.Errorf("actor: the ID secret has %d bytes, want %d", len(cfg.Secret), record.IDSecretBytes))
	}
	if err != nil {
		return nil, err
	}
	h := &Host{
		classes:     classes,
		store:       cfg.Store,
		committer:   committer,
		log:         cfg.Tracer.Logger(cfg.Log),
		tracer:      cfg.Tracer,
		budget:      cfg.Budget,
		events:      cfg.Events.WithDefaults(),
		fault:       cfg.fault,
		activations: newActivationTable(cfg.ShardOf, int64(cfg.MaxActivations)*actor.DefaultObjectBytes),
		quarantines: quarantine.NewTracker(cfg.Store, committer.Ownership, alarms.Owned),
		runners:     newRunnerPool(cfg.OnUnhealthy),
		conns:       newConnCache(cfg.Budget),
		callOrder:   callorder.New(cfg.Start),
		throttle:    newWriteThrottle(),
		work:        newWorkTracker(),
	}
	if h.network = cfg.Network; h.network == nil {
		h.network = standaloneNetwork{h}
	}
	h.gateways = gateways.NewRegistry(h.network.GatewayOver, h.standalone())
	h.presence = presence.NewTable(h.gateways)
	h.keys = &idempotencySweeper{
		quota: idempotency.DefaultQuota(), ttl: cfg.KeyTTL,
		secret: cfg.Secret, store: cfg.Store, committer: committer, log: cfg.Log, timer: expiries, clock: cfg.Clock,
	}
	h.alarms = &alarmScheduler{
		store: cfg.Store, shardOf: cfg.ShardOf, log: cfg.Log, timer: alarms, clock: cfg.Clock, fault: cfg.fault,
		deliver: h.deliverStored, deferred: h.events.AlarmDeferred,
	}
	h.calls = durable.New(durable.Config{
		Store: cfg.Store, Committer: cfg.Committer, Router: h.network, Post: h.postAttempt, Now: cfg.Clock.Earliest,
		ShardOf: cfg.ShardOf, Budget: h.budget, Events: h.events, Log: cfg.Log, Fault: cfg.fault,
	})
	h.sockets = &GatewayAPI{
		host: h, gateways: h.gateways, undelivered: new(undeliveredCloses), objects: newObjectGateway(h, record.ObjectGateway(cfg.Start)),
	}
	h.sockets.AddGateway(h.sockets.ObjectGateway())
	h.shards = &ShardOwnership{
		host: h, shardOf: cfg.ShardOf, activations: h.activations, alarms: alarms, keys: expiries, gateways: h.gateways,
		undelivered: h.sockets.undelivered, fault: cfg.fault,
	}
	h.alarms.start()
	classes.Changed = h.alarms.retry
	h.keys.start()
	h.work.spawn(func() { h.throttle.run(h.work.closing) })
	h.work.spawn(func() { h.activations.sweep(h.work.closing) })
	h.work.spawn(func() { h.gateways.Watch(h.work.closing, h.sockets.onGatewayLost) })
	return h, nil
}

// Classes returns the class registry.
func (h *Host) Classes() *registry.Registry { return h.classes }

// IDs is [registry.Registry.IDs].
func (h *Host) IDs(class string) (record.IDSource, bool) { return h.classes.IDs(class) }

// IDsFrom is [registry.Registry.IDsFrom].
func (h *Host) IDsFrom(idName string) record.IDSource { return h.classes.IDsFrom(idName) }

// NewSequence returns a sequence that keeps calls in order. It is for callers other than objects.
func (h *Host) NewSequence() *callorder.Sequence { return h.callOrder.NewExternalSequence() }

// Shards returns the interface through which the cluster reports ownership changes.
func (h *Host) Shards() *ShardOwnership { return h.shards }

// Sockets returns the interface for gateways.
func (h *Host) Sockets() *GatewayAPI { return h.sockets }

// Pool returns the processor slots and memory that SQL statements share.
func (h *Host) Pool() *compute.Pool { return h.conns.pool }

// Close rejects new requests and messages with ErrClosing, drains all activations until ctx
// ends, and then ends them. Sealed batches still commit. It
// returns an error if a handler is still running when ctx ends.
func (h *Host) Close(ctx context.Context) error {
	if !h.work.close() {
		return nil
	}
	h.alarms.timer.Close()
	h.keys.timer.Close()
	h.calls.Close()
	defer h.presence.Forget(func(actor.ID) bool { return true })
	d := &drain{host: h, reason: actor.ReasonShutdown, scope: h.activations.all}
	for _, handover := range h.shards.drains.setShutdown(d) {
		handover.release()
	}
	running, cancel := reserveTime(ctx, endingTime)
	defer cancel()
	draining, cancel := d.reserveForBeforeDeactivate(running)
	defer cancel()
	d.force(draining)
	d.runBeforeDeactivate(running)
	h.work.end()
	for _, act := range h.activations.close() {
		act.end(actor.ErrClosing, nil)
		select {
		case <-act.lifecycle.settled:
		case <-ctx.Done():
		}
	}
	return h.work.wait(ctx)
}

// Stats returns the host's current gauges.
func (h *Host) Stats() events.Stats {
	s := events.Stats{
		Running:     h.work.running.Load(),
		Stuck:       h.runners.stuck.Load(),
		Quarantined: h.quarantines.Count(time.Now()),
		Damaged:     h.store.DamagedCount(),
	}
	s.Waiting = max(0, h.work.pending.Load()-s.Running)
	s.AlarmRuns, s.AlarmsDeferred = h.alarms.count()
	s.Activations, s.Hibernated = h.activations.count()
	return s
}

// StoredStats is like Stats, but also reads the gauges that are in the state store.
func (h *Host) StoredStats() (s events.Stats, err error) {
	s = h.Stats()
	s.OldestCall, s.OldestDeadLetter, err = h.calls.Ages()
	return s, err
}

// CheckLiveness detects deadlocks: it acquires the activation table's lock, and then waits for the
// alarm and eviction loops to respond. ctx does not interrupt the wait for the lock.
func (h *Host) CheckLiveness(ctx context.Context) error {
	h.activations.count()
	for name, probe := range map[string]chan<- struct{}{"alarm scheduler": h.alarms.timer.Probe(), "sweeper": h.activations.probe} {
		select {
		case probe <- struct{}{}:
		case <-h.work.closing:
		case <-ctx.Done():
			return fmt.Errorf("actor: the %s is not responding: %w", name, context.Cause(ctx))
		}
	}
	return nil
}

// standaloneNetwork is the network of a standalone node. All objects are local, and a disconnected
// gateway never reconnects.
type standaloneNetwork struct{ *Host }

// GatewayOver implements record.Network.
func (standaloneNetwork) GatewayOver(uint64) bool { return true }

func (h *Host) standalone() bool {
	_, standalone := h.network.(standaloneNetwork)
	return standalone
}
