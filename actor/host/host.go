package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Config says what a host runs and how much of it.
type Config struct {
	Classes   map[string]actor.Class
	Secret    []byte // the cluster's ID secret
	Store     *store.Store
	Committer Committer
	ShardOf   func(actor.ID) uint32
	// Start is the node's start number, greater at each start: see record.ClientGateway
	// for those of its gateways.
	Start uint64
	// Network reaches the objects of other nodes, from the first SetOwnership on. nil: the
	// node is a cluster by itself.
	Network record.Network
	// FeatureLevel returns the level of the forms that every node of the cluster can
	// read; it never falls. Nothing newer is written. nil: the newest.
	FeatureLevel func() int
	Log          *slog.Logger

	IdleTimeout    time.Duration     // idle objects leave memory after it; 0 = DefaultIdleTimeout
	MaxActivations int               // beyond it the least recently used one leaves, else ErrOverloaded; 0 = DefaultMaxActivations
	KeyTTL         time.Duration     // for which the answers to calls with a key are kept; 0 = DefaultTTL
	Ledger         *membudget.Budget // of the node; nil: one of the host's own
	Events         events.Hooks
	// Ailing is called once, when the node should be given nothing more and be
	// restarted; it must not block. nil: nothing is called.
	Ailing func(reason string)

	// fault builds the broken variants that tests of the checkers demand.
	fault fault.Set
}

// Defaults of Config.
const (
	DefaultIdleTimeout    = 60 * time.Second
	DefaultMaxActivations = 200_000
)

// Host runs the objects of the shards that its node owns.
type Host struct {
	// Fixed after NewHost.
	classes   *Classes
	store     *store.Store
	committer *committer
	log       *slog.Logger
	ledger    *membudget.Budget
	events    events.Hooks
	network   record.Network
	fault     fault.Set // empty, but for tests

	activations *activations
	shards      *Shards
	gateways    *gateways
	sockets     *Sockets
	alarms      *alarmClock
	keys        *requestKeys
	quarantines *quarantines
	runners     *runners
	residents   *residents
	turns       *callorder.Sequencer
	bulk        *bulk
	work        *work
}

// fill replaces zero values by what they mean.
func (c *Config) fill() {
	if c.IdleTimeout <= 0 {
		c.IdleTimeout = DefaultIdleTimeout
	}
	if c.MaxActivations <= 0 {
		c.MaxActivations = DefaultMaxActivations
	}
	if c.KeyTTL <= 0 {
		c.KeyTTL = idempotency.DefaultTTL
	}
	if c.FeatureLevel == nil {
		c.FeatureLevel = func() int { return levelAdmin }
	}
	if c.Ledger == nil {
		c.Ledger = membudget.New(membudget.DefaultLimit)
	}
}

// New starts a host. It owns no shard until Shards.SetOwnership says so.
func New(cfg Config) (*Host, error) {
	cfg.fill()
	alarms, expiries := newTimetable(), newTimetable()
	committer := &committer{cfg.Committer, cfg.FeatureLevel, cfg.Store}
	classes, err := newClasses(&cfg, committer, alarms.owned)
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
		log:         cfg.Log,
		ledger:      cfg.Ledger,
		events:      cfg.Events.WithDefaults(),
		fault:       cfg.fault,
		activations: newActivations(cfg.ShardOf, int64(cfg.MaxActivations)*actor.DefaultObjectBytes),
		quarantines: newQuarantines(cfg.Store, committer, alarms.owned),
		runners:     &runners{began: time.Now(), ailing: cfg.Ailing},
		residents:   newResidents(cfg.Ledger),
		turns:       callorder.New(cfg.Start),
		bulk:        newBulk(),
		work:        newWork(),
	}
	if h.network = cfg.Network; h.network == nil {
		h.network = itself{h}
	}
	h.gateways = newGateways(h.network.GatewayOver, h.alone())
	h.keys = &requestKeys{
		limits: idempotency.Limits{Keys: idempotency.MaxKeys, Bytes: idempotency.MaxBytes, TTL: cfg.KeyTTL},
		secret: cfg.Secret, store: cfg.Store, committer: committer, log: cfg.Log, times: expiries,
	}
	h.alarms = &alarmClock{
		store: cfg.Store, shardOf: cfg.ShardOf, log: cfg.Log, times: alarms, fault: cfg.fault,
		deliver: h.deliverStored, deferred: h.events.AlarmDeferred,
	}
	h.sockets = &Sockets{
		host: h, gateways: h.gateways, untold: new(untoldCloses), loop: newLoopGateway(h, record.ObjectGateway(cfg.Start)),
	}
	h.sockets.AddGateway(h.sockets.Loop())
	h.shards = &Shards{
		of: cfg.ShardOf, activations: h.activations, alarms: alarms, keys: expiries, gateways: h.gateways, untold: h.sockets.untold,
		fault: cfg.fault,
	}
	h.alarms.start()
	classes.changed, classes.host = h.alarms.retry, h
	h.keys.start()
	h.work.run(func() { h.bulk.run(h.work.closing) })
	h.work.run(func() { h.activations.sweep(h.work.closing) })
	h.work.run(func() { h.gateways.watch(h.work.closing, h.sockets.lose) })
	return h, nil
}

// Classes returns the classes of the node, with what is stored of them.
func (h *Host) Classes() *Classes { return h.classes }

// IDs returns what makes and checks the IDs of the class with that name.
func (h *Host) IDs(class string) (record.IDSource, bool) { return h.classes.IDs(class) }

// IDsFrom returns what makes and checks the IDs that derive from a name, whether or
// not this node has the class.
func (h *Host) IDsFrom(idName string) record.IDSource { return h.classes.IDsFrom(idName) }

// NewSequence returns the order of the calls of a stub that belongs to no object: they reach objects by way of
// the network, with places of it.
func (h *Host) NewSequence() *callorder.Sequence { return h.turns.NewSequence() }

// Shards returns what is to be told of the shards of the node.
func (h *Host) Shards() *Shards { return h.shards }

// Sockets returns what gateways need.
func (h *Host) Sockets() *Sockets { return h.sockets }

// Close stops the host: new calls and messages are refused with ErrClosing, those
// under way, and what they call, may end until ctx does, then all activations end. What was sealed is still
// committed. It returns an error if a handler is still running then.
func (h *Host) Close(ctx context.Context) error {
	if !h.work.close() {
		return nil
	}
	h.alarms.times.close()
	h.keys.times.close()
	h.work.awaitNone(ctx)
	h.work.end()
	for _, act := range h.activations.close() {
		act.end(actor.ErrClosing, nil)
		select {
		case <-act.life.settled:
		case <-ctx.Done():
		}
	}
	return h.work.wait(ctx)
}
