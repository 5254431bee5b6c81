package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/durable"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// This file stores durable calls and named alarms, and runs their methods. Package durable does the rest.

// MethodRunner is implemented by objects that can receive durable calls.
type MethodRunner interface {
	// RunMethod runs a method with a JSON argument. It refuses the call with an *actor.Error.
	RunMethod(ctx context.Context, name string, argument []byte) error
}

// maxMethodBytes limits the name of a method.
const maxMethodBytes = 256

// Send implements actor.Stub.
func (s *Stub) Send(ctx context.Context, call actor.DurableCall) error {
	if s.err != nil {
		return s.err
	}
	act := s.act
	c := &record.Call{DurableCall: call, From: act.address(), To: s.target, Identity: actor.IdentityOf(ctx)}
	if err := c.Identity.Validate(); err != nil {
		return err
	}
	if span := tracing.SpanOf(ctx); span != nil {
		c.Traceparent, c.Tracestate = span.Headers()
	}
	return act.storeCall(ctx, c, func(jobs *writebuffer.Jobs) (record.Job, error) { return act.host.calls.NewCall(jobs, c) })
}

// Schedule implements actor.Storage.
func (s *Storage) Schedule(ctx context.Context, name string, at time.Time, call actor.DurableCall) error {
	due, err := alarmDue(at)
	if err = cmp.Or(checkKey(name), err); err != nil {
		return err
	}
	c := &record.Call{DurableCall: call, Time: due}
	return s.act.storeCall(ctx, c, func(jobs *writebuffer.Jobs) (job record.Job, err error) {
		c.ID, err = jobs.NextID()
		return record.Job{Key: record.JobAlarm.Key(name), Due: due, Value: c.Append(nil)}, err
	})
}

// storeCall checks c, and adds the job that encode makes of it to the open batch.
func (act *activation) storeCall(ctx context.Context, c *record.Call, encode func(*writebuffer.Jobs) (record.Job, error)) error {
	if err := prepareCall(&c.DurableCall); err != nil {
		return err
	}
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.holderLocked(ctx); err != nil {
		return err
	}
	limit, name, full := record.JobUsage{Count: actor.MaxCalls, Bytes: actor.MaxCallsBytes}, events.LimitCalls, actor.ErrTooManyCalls
	own := []string{c.OnFailure}
	if c.To == (record.Target{}) {
		limit, name, full = record.JobUsage{Count: actor.MaxAlarms, Bytes: actor.MaxAlarmsBytes}, events.LimitAlarms, actor.ErrTooManyAlarms
		own = append(own, c.Method)
	}
	if err := act.checkMethodsLocked(own); err != nil {
		return err
	}
	jobs := act.jobsLocked()
	job, err := encode(jobs)
	if err != nil {
		return err
	}
	usage, err := jobs.UsageWith(job, limit)
	if err != nil {
		return err
	}
	if usage.Count*limit.Bytes > usage.Bytes*limit.Count { // report the limit that is closer
		act.reportUsage(name, usage.Count, limit.Count)
	} else {
		act.reportUsage(name, usage.Bytes, limit.Bytes)
	}
	switch {
	case usage.Count > limit.Count || usage.Bytes > limit.Bytes:
		return full
	case !act.hasRoomLocked(job.Size()):
		return actor.ErrBatchTooLarge
	case job.Key.Kind() != record.JobCall || !act.host.calls.InjectLateSend(act.target.ID, job):
		jobs.Write(job)
	}
	return nil
}

// prepareCall validates a call and sets its defaults.
func prepareCall(c *actor.DurableCall) error {
	if c.Argument == nil {
		c.Argument = json.RawMessage("null")
	}
	switch c.RetryFor = cmp.Or(c.RetryFor, actor.DefaultRetryFor); {
	case c.Method == "" || len(c.Method) > maxMethodBytes || len(c.OnFailure) > maxMethodBytes:
		return fmt.Errorf("%w: the name of a method must have 1 to %d bytes", actor.ErrCall, maxMethodBytes)
	case c.RetryFor < 0:
		return fmt.Errorf("%w: RetryFor is %v, want 0 for the default, or more", actor.ErrCall, c.RetryFor)
	case len(c.Argument) > actor.MaxCallBytes:
		return actor.ErrCallTooLarge
	case !json.Valid(c.Argument):
		return fmt.Errorf("%w: the argument of %s is not JSON", actor.ErrCall, c.Method)
	}
	return nil
}

// checkMethodsLocked rejects the names of methods that the object certainly lacks. It ignores empty names.
func (act *activation) checkMethodsLocked(names []string) error {
	_, runs := act.object.(MethodRunner)
	typed, listed := act.object.(interface{ HasMethod(string) bool })
	for _, name := range names {
		if name != "" && act.object != nil && (!runs || listed && !typed.HasMethod(name)) {
			return fmt.Errorf("%w: the class %s has no method %q: declare it in actor.ClassOf", actor.ErrCall, act.class.Name, name)
		}
	}
	return nil
}

func (act *activation) jobsLocked() *writebuffer.Jobs {
	return act.writes.Jobs(act.host.store, act.target.ID)
}

// Unschedule implements actor.Storage.
func (s *Storage) Unschedule(ctx context.Context, name string) (existed bool, err error) {
	if err := checkKey(name); err != nil {
		return false, err
	}
	err = s.write(ctx, func(*writebuffer.Buffer) error {
		jobs := s.act.jobsLocked()
		job, err := jobs.Get(record.JobAlarm.Key(name))
		if err != nil || job.Value == nil {
			return err
		}
		if job = (record.Job{Key: job.Key}); !s.act.hasRoomLocked(job.Size()) {
			return actor.ErrBatchTooLarge
		}
		jobs.Write(job)
		existed = true
		return nil
	})
	return existed, err
}

// Schedules implements actor.Storage.
func (s *Storage) Schedules(ctx context.Context, opt actor.ListOptions) ([]actor.NamedAlarm, error) {
	names, err := keyRange(opt)
	if err != nil {
		return nil, err
	}
	r := store.JobRange(record.JobAlarm.Key(""))
	if r.From, r.Reverse = string(record.JobAlarm.Key(names.From)), names.Reverse; names.HasTo {
		r.To = string(record.JobAlarm.Key(names.To))
	}
	entries, err := s.list(ctx, opt, func() ([]record.Write, bool) { return s.act.jobsLocked().AlarmsIn(r) },
		func(visit func(string, []byte) bool) error {
			return s.act.host.store.Jobs(s.act.target.ID, r, func(job record.Job) bool { return visit(string(job.Key), job.Value) })
		})
	if err != nil {
		return nil, err
	}
	alarms := make([]actor.NamedAlarm, len(entries))
	for i, entry := range entries {
		c, err := record.DecodeCall(entry.Value)
		if err != nil {
			return nil, err
		}
		alarms[i] = actor.NamedAlarm{DurableCall: c.DurableCall, Name: entry.Key[1:], Time: time.UnixMilli(c.Time)}
	}
	return alarms, nil
}

// postAttempt implements durable.Config.Post.
func (h *Host) postAttempt(target record.Target, a *durable.Attempt) (err error) {
	if h.budget.ObjectsFull() {
		return errObjectsFull
	}
	ev := newEvent(a.Kind, a.Finish)
	ev.attempt, ev.body, ev.name, ev.identity = a, runAttempt, target.Name, a.Call.Identity
	if a.Call.Traceparent != "" {
		ev.parentSpan = h.tracer.Remote(a.Call.Traceparent, a.Call.Tracestate)
	}
	if target.Class == "" {
		_, err = h.deliverStored(target.ID, ev)
	} else {
		_, err = h.deliver(target, ev)
	}
	return err
}

// runAttempt is the body of the event of a durable call or named alarm.
func runAttempt(ctx context.Context, ev *event) {
	act, a := ev.act, ev.attempt
	act.mu.Lock()
	run := !act.lifecycle.ended() && a.Begin(act.address(), act.jobsLocked())
	act.mu.Unlock()
	var err error
	if run {
		limit := time.AfterFunc(act.class.AlarmTimeout, ev.expire)
		defer limit.Stop()
		err = act.runMethod(ctx, a)
		tracing.SpanOf(ctx).Fail(err)
	}
	ev.enforceFinished()
	act.mu.Lock()
	defer act.flushAndUnlock()
	if ev.enforceDeferredLocked(); act.lifecycle.ended() {
		return // ending the activation has already finished the attempt
	}
	if act.writes.ChangesObject() {
		a.Record(record.ProgressWritten)
	}
	needsCommit := a.End(err)
	if err != nil && a.Retried() && !errors.Is(err, ErrReported) && act.host.calls.MayLog() {
		act.log().WarnContext(ev.traceContext(), "a durable call or named alarm failed, and will be retried", "method", a.Method, "error", err)
	}
	if needsCommit {
		act.emitLocked(gatedOutput{ev: ev, send: a.Finish})
	} else {
		a.Finish(nil)
	}
}

// enforceVoidLocked ends the activation if the event continues a void attempt and has written. Ticks are exempt,
// because they belong to the object. It may release the lock temporarily.
func (ev *event) enforceVoidLocked() {
	act := ev.act
	if !ev.attempt.Void() || ev.progress.ofTick || act.lifecycle.ended() || !act.writes.ChangesObject() {
		return
	}
	if ev.attributeWritesLocked(); slices.Contains(ev.effects.writers, ev.invocation) && len(ev.effects.writers) == 1 {
		const advice = " has failed, and work that it left running has written; await that work before the method fails"
		act.endAndUnlock(act.fault("write after a failed durable call", "the method "+ev.attempt.Method+advice, ""),
			failureBlame{culprits: ev.attributionLocked()})
		act.mu.Lock()
	}
}

// ErrReported matches an error of [MethodRunner.RunMethod] that the object has already logged.
var ErrReported = errors.New("actor: the error was logged")

func (act *activation) runMethod(ctx context.Context, a *durable.Attempt) error {
	if authorizer, ok := unwrapObject(act.object).(actor.Authorizer); ok && a.Delivered {
		access := actor.Access{
			Identity: a.Call.Identity, Kind: actor.AccessRequest, Method: http.MethodPost, Path: "/" + a.Method, FromObject: true,
		}
		if err := act.authorize(ctx, authorizer, access); errors.Is(err, actor.ErrForbidden) {
			return &actor.Error{Status: http.StatusForbidden, Code: actor.FailureForbidden, Message: "The receiver has denied the call."}
		} else if err != nil {
			return err
		}
	}
	runner, ok := act.object.(MethodRunner)
	if !ok {
		return fmt.Errorf("the class %s has no typed methods: build it with actor.ClassOf", act.class.Name)
	}
	return runner.RunMethod(ctx, a.Method, a.Argument)
}

// recordProgressLocked notes in the open batch how far the durable calls have come on whose behalf the
// event is acting.
func (ev *event) recordProgressLocked(progress record.Progress) {
	for _, inv := range ev.attributionLocked() {
		inv.attempt.Record(progress)
	}
}

// CallAdmin is an operator's access to durable calls, named alarms and dead letters.
type CallAdmin interface {
	// Oldest returns a shard's first jobs of a kind by due time, at most limit of them. Use it in ReadCommitted.
	Oldest(shard uint32, kind record.JobKind, limit int) ([]record.StoredCall, error)
	// Visit visits the calls of an object whose keys follow after. Use it in ReadCommitted.
	Visit(object actor.ID, after record.JobKey, visit func(record.StoredCall) bool) error
	// Change retries or discards those of an object's calls that match, and returns their number.
	Change(ctx context.Context, object actor.ID, discard bool, match func(record.StoredCall) bool) (int, error)
}

// Calls returns the interface for operators.
func (h *Host) Calls() CallAdmin { return h.calls }
