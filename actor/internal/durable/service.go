package durable

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Committer is host.Committer.
type Committer interface {
	Ownership(object actor.ID) (uint64, error)
	Commit(object actor.ID, ownership uint64, batch []byte, done func(error))
	Prove(object actor.ID, ownership uint64, done func(error))
}

// Config configures a Service. All fields are required.
type Config struct {
	Store     *store.Store
	Committer Committer
	// ShardOf returns an object's shard, which changes when that is split.
	ShardOf func(actor.ID) uint32
	// Router reaches the owner of any object. That owner must pass deliveries to [Service.Serve].
	Router record.Router
	// Post queues an attempt in the mailbox of a local object, without blocking. The class of the target is
	// empty if the object has a record. If Post returns nil, the host calls [Attempt.Finish].
	Post func(target record.Target, a *Attempt) error
	// Now returns the earliest time that it can be, by the clocks of the cluster.
	Now    func() time.Time
	Budget *membudget.Budget
	Events events.Hooks
	Log    *slog.Logger
	Fault  fault.Set
}

// Service does the jobs of the shards that a node owns. It is safe for concurrent use.
type Service struct {
	// Immutable.
	cfg                   Config
	stopping              context.Context
	stop                  context.CancelCauseFunc
	calls, local, cleanup *scheduler

	deliveries deliverySet
	logs       *rate.Limiter
}

// New starts a service that owns no shard.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, logs: rate.NewLimiter(1, 20)}
	s.stopping, s.stop = context.WithCancelCause(context.Background())
	s.calls = s.newScheduler(cfg.Now, s.callPolicy())
	s.local = s.newScheduler(s.alarmTime, s.localPolicy())
	s.cleanup = s.newScheduler(cfg.Now, s.receiptPolicy())
	return s
}

func (s *Service) schedulers() []*scheduler { return []*scheduler{s.calls, s.local, s.cleanup} }

// Close stops the service, and waits for its goroutines. Methods that have started continue.
func (s *Service) Close() {
	s.stop(actor.ErrClosing)
	for _, c := range s.schedulers() {
		c.close()
	}
}

// SetOwned adds or removes a shard.
func (s *Service) SetOwned(shard uint32, owned bool) {
	for _, c := range s.schedulers() {
		c.timer.SetOwned(shard, owned)
	}
}

// JobSet tells the service that the state store has a new or changed job. It does not block.
func (s *Service) JobSet(shard uint32, kind record.JobKind, due int64) {
	for _, c := range s.schedulers() {
		c.jobSet(shard, kind, due)
	}
}

// ClockChanged makes the service look for due jobs in all of its shards. It does not block.
func (s *Service) ClockChanged() {
	for _, c := range s.schedulers() {
		for _, shard := range c.timer.Owned() {
			c.timer.ScheduleNow(shard)
		}
	}
}

// commit applies changes to an object's jobs without involving its activation.
func (s *Service) commit(ctx context.Context, object actor.ID, ownership uint64, changes ...record.JobChange) error {
	b := record.Batch{Object: object, Jobs: changes, Cleanup: true}
	return await(ctx, func(done func(error)) { s.cfg.Committer.Commit(object, ownership, b.Append(nil), done) })
}

// prove confirms that what was read from the store before the call is current.
func (s *Service) prove(ctx context.Context, object actor.ID, ownership uint64) error {
	return await(ctx, func(done func(error)) { s.cfg.Committer.Prove(object, ownership, done) })
}

func await(ctx context.Context, start func(done func(error))) error {
	outcome := make(chan error, 1)
	start(func(err error) { outcome <- err })
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(ctx))
	}
}

// leaving reports whether err means that the work is now up to another node.
func leaving(err error) bool {
	return errors.Is(err, actor.ErrClosing) || errors.Is(err, actor.ErrNotOwner) && !errors.Is(err, actor.ErrClassMissing)
}

// The delay after a failed attempt doubles from minDelay to maxDelay, less a random quarter.
const (
	minDelay = 250 * time.Millisecond
	maxDelay = time.Minute
	// warnAttempts is the number of failed attempts that is logged. It takes longer than a failover.
	warnAttempts = 6
)

// postpone adds a failed attempt to q, and returns when the next one is due. left is how long the call
// could still be retried when the attempt began.
func (s *Service) postpone(q *record.Retry, c *record.Call, reason string, took, left time.Duration) (due int64) {
	delay := min(minDelay<<min(q.Attempts, 16), maxDelay)
	delay -= rand.N(delay / 4) //nolint:gosec // jitter needs no secret
	if left > 0 {
		delay = min(delay, max(left-took, 0))
	}
	*q = record.Retry{Attempts: q.Attempts + 1, Waited: q.Waited + took + delay, Error: clip(reason)}
	s.cfg.Events.Call(events.CallRetried)
	if q.Attempts == warnAttempts && s.MayLog() {
		s.cfg.Log.Warn("a durable call keeps failing, and is retried", append(logAttrs(c), "error", q.Error)...)
	}
	return s.cfg.Now().Add(delay).UnixMilli()
}

// isDue reports whether the delay after a failed attempt is over. A due time that is further ahead than
// any delay was stored before the clock was set back.
func isDue(due int64, now time.Time) bool {
	return due <= now.UnixMilli() || due > now.Add(2*maxDelay).UnixMilli()
}

// failedJob returns the job that keeps a call which has failed: for its failure method if it has one, and
// otherwise as a dead letter.
func (s *Service) failedJob(c record.Call, failure record.Failure) record.Job {
	c.Failure, c.Retry, c.Progress = failure, record.Retry{}, record.ProgressNone
	s.cfg.Events.Call(events.CallFailed)
	if c.OnFailure == "" {
		return s.deadLetter(&c)
	}
	return record.Job{Key: record.JobFailure.CallKey(&c), Due: s.alarmTime().UnixMilli(), Value: c.Append(nil)}
}

func (s *Service) deadLetter(c *record.Call) record.Job {
	s.cfg.Events.Call(events.CallDead)
	if s.MayLog() {
		s.cfg.Log.Warn("a durable call has failed and is kept as a dead letter; see `holdfast calls`",
			append(logAttrs(c), "code", c.Failure.Code, "error", c.Failure.Message, "unknown", c.Failure.Unknown)...)
	}
	return record.Job{Key: record.JobDead.CallKey(c), Due: s.cfg.Now().UnixMilli(), Value: c.Append(nil)}
}

// MayLog limits the warnings about failing calls to one per second, after a short burst.
func (s *Service) MayLog() bool { return s.logs.Allow() }

// reasonOf returns the stored text of an error.
func reasonOf(err error) string {
	if errors.Is(err, actor.ErrClassMissing) {
		return "the object's node does not have its class"
	}
	return clip(err.Error())
}

func logAttrs(c *record.Call) []any {
	attrs := append(record.LogAttrs(c.From.Class, c.From.Name, c.From.ID.String()), "call", c.ID.String(), "method", c.Method)
	if c.To == (record.Target{}) {
		return append(attrs, "alarm", c.Alarm)
	}
	return append(attrs, "receiver_class", c.To.Class, "receiver", c.Receiver())
}

// maxMessageBytes limits the stored text of an error.
const maxMessageBytes = 1024

func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxMessageBytes)], "") }
