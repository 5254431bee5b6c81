package metrics

import (
	"errors"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// ActorEvents returns hooks that record the metrics of the actor runtime.
func (m *Registry) ActorEvents() events.Hooks {
	e := events.Hooks{}
	m.addActivations(&e)
	m.addEvents(&e)
	m.addAlarms(&e)
	m.addFrames(&e)
	m.addHandlers(&e)
	m.addPages(&e)
	return e
}

func (m *Registry) addActivations(e *events.Hooks) {
	started := m.classCounters("activations_started_total", "Objects activated.")
	evicted := m.classCounters2("activations_evicted_total",
		"Idle objects evicted from memory. Hibernated objects still have open WebSockets.", "hibernated", booleans())
	ended := m.classCounters2("activations_ended_total", "Activations that ended for a reason other than idleness, by cause.",
		"cause", endCauses())

	migrations := m.classCounters2("migrations_total",
		"Migrations of an object's storage to the current class version, by outcome.", "outcome", outcomes())
	migration := m.histogram("migration_duration_seconds", "Duration of Class.Migrate.", latencyBuckets())

	calls := m.classCounters2("before_deactivate_total", "Calls of BeforeDeactivate, by outcome. After an error, unsaved state may be lost.",
		"outcome", outcomes())

	e.BeforeDeactivate = func(class string, err error) { calls.of(class).of(okOrError(err)).Inc() }
	e.Migrated = func(class string, took time.Duration, err error) {
		migrations.of(class).of(okOrError(err)).Inc()
		migration.Observe(took.Seconds())
	}
	e.Activated = func(class string) { started.of(class).Inc() }
	e.Evicted = func(class string, hibernated bool) { evicted.of(class).of(strconv.FormatBool(hibernated)).Inc() }
	e.Ended = func(class string, cause error) { ended.of(class).of(endCause(cause)).Inc() }
}

func (m *Registry) addEvents(e *events.Hooks) {
	kinds := labelValues(events.Kinds())
	waited := m.histograms("event_wait_seconds", "Time that events waited for the input gate.", latencyBuckets(), "kind", kinds)
	ran := m.histograms("event_duration_seconds", "Duration of events, including time spent at yield points.", latencyBuckets(), "kind", kinds)
	rejected := m.counters("events_rejected_total", "Events rejected before they ran, by reason.", "reason", rejectReasons())
	keyed := m.counters("idempotent_requests_total", "Requests with an Idempotency-Key, by outcome.", "outcome",
		labelValues(events.IdempotencyOutcomes()))
	batchBytes := m.histogram("batch_bytes", "Encoded size of write batches.", sizeBuckets())
	commit := m.histograms("commit_duration_seconds", "Time from sealing a write batch to learning its outcome.", latencyBuckets(),
		"outcome", commitOutcomes())

	timerDelay := m.histogram("timer_delay_seconds", "How late the timers and tickers of classes ran.", latencyBuckets())
	skipped := m.counter("ticks_skipped_total", "Ticks of Go classes that were dropped because the object was busy.")

	e.TimerRun = func(late time.Duration, ticks int) {
		timerDelay.Observe(late.Seconds())
		if ticks > 0 {
			skipped.Add(float64(ticks))
		}
	}
	e.EventDone = func(kind events.Kind, inQueue, running time.Duration) {
		waited.of(kind.String()).Observe(inQueue.Seconds())
		ran.of(kind.String()).Observe(running.Seconds())
	}
	e.Rejected = func(err error) { rejected.of(rejectReason(err)).Inc() }
	e.Idempotency = func(result events.IdempotencyOutcome) { keyed.of(result.String()).Inc() }
	e.BatchDone = func(bytes int, took time.Duration, err error) {
		batchBytes.Observe(float64(bytes))
		commit.of(commitOutcome(err)).Observe(took.Seconds())
	}
}

func (m *Registry) addAlarms(e *events.Hooks) {
	runs := m.counters2("alarm_runs_total", "Alarm handler runs, by retry status and outcome.", "retry",
		booleans(), "outcome", labelValues(events.AlarmOutcomes()))
	late := m.histogram("alarm_delay_seconds", "Delay between an alarm's due time and the start of its handler.", delayBuckets())
	deferred := m.counter("alarms_deferred_total", "Alarm runs that the runtime rejected or interrupted and will retry.")

	e.AlarmRun = func(after time.Duration, retry bool, end events.AlarmOutcome) {
		runs.of(strconv.FormatBool(retry)).of(end.String()).Inc()
		late.Observe(after.Seconds())
	}
	e.AlarmDeferred = deferred.Inc

	calls := m.counters("durable_calls_total", "Results of durable calls, named alarms and failure methods, by outcome.",
		"outcome", labelValues(events.CallOutcomes()))
	e.Call = func(outcome events.CallOutcome) { calls.of(outcome.String()).Inc() }
}

func (m *Registry) addFrames(e *events.Hooks) {
	frames := m.counters("frames_total", "Frames sent from objects to gateways. A broadcast counts once per gateway.", "kind", frameNames())
	broadcasts := m.classCounters("broadcasts_total", "Broadcasts sent by objects.")
	overruns := m.classCounters("outbox_overruns_total",
		"Times that a gateway fell too far behind an object and its WebSockets to that object were closed.")
	resumed := m.classCounters("sockets_resumed_total", "WebSocket sessions resumed after a reconnect.")

	e.Frames = func(kind record.FrameKind) { frames.of(frameName(kind)).Inc() }
	e.Broadcast = func(class string) { broadcasts.of(class).Inc() }
	e.OutboxOverrun = func(class string, _ int) { overruns.of(class).Inc() }
	e.Resumed = func(class string) { resumed.of(class).Inc() }

	published := m.counters("channel_updates_total", "Publications, states and other changes that objects have made to their channels.",
		"kind", []string{"publication", "state", "other"})
	e.Published = func(kind record.UpdateKind) { published.of(updateName(kind)).Inc() }
}

func (m *Registry) addHandlers(e *events.Hooks) {
	full := m.classCounters("storage_quota_rejections_total", "Writes rejected because the object had reached its storage quota.")
	e.QuotaExceeded = func(class string) { full.of(class).Inc() }
	near := m.counters2("near_limit_total", "Operations that needed more than 80% of a fixed limit, by whether they exceeded it and failed.",
		"limit", labelValues(events.Limits()), "exceeded", booleans())
	e.NearLimit = func(limit events.Limit, exceeded bool) {
		near.of(limit.String()).of(strconv.FormatBool(exceeded)).Inc()
	}
	timeouts := m.classCounters("handler_timeouts_total", "Handlers that held the input gate for longer than their class allows.")
	marked := m.classCounters("slow_handlers_total",
		"Handlers that ran for 250 ms, after which a node crash counts as a strike against their object.")
	reported := m.classCounters("slow_handler_reports_total", "Slow handlers whose stacks were logged.")
	struck := m.classCounters2("strikes_total",
		"Strikes against objects, by whether the strike caused a quarantine.", "quarantined", booleans())

	e.GateTimeout = func(class string) { timeouts.of(class).Inc() }
	e.SlowHandler = func(class string) { marked.of(class).Inc() }
	e.StackLogged = func(class string) { reported.of(class).Inc() }
	e.Strike = func(class string, quarantined bool) { struck.of(class).of(strconv.FormatBool(quarantined)).Inc() }
}

func (m *Registry) addPages(e *events.Hooks) {
	read := m.counter("sql_pages_read_total", "SQL database pages read from the state store.")
	written := m.counter("sql_pages_written_total", "Modified SQL database pages included in write batches.")
	patches := m.counter("sql_patch_bytes_total", "Bytes of SQL page patches written to the Raft log.")

	e.PageRead = read.Inc
	e.PageSealed = func(patchBytes int) {
		written.Inc()
		patches.Add(float64(patchBytes))
	}
}

func commitOutcomes() []string { return []string{"committed", "rejected", "unknown"} }

func commitOutcome(err error) string {
	switch {
	case err == nil:
		return "committed"
	case rejectReason(err) != "other":
		return "rejected"
	default:
		return "unknown"
	}
}

// rejectReasons lists every label value that rejectReason can return.
func rejectReasons() []string {
	return []string{
		"quarantined", "class_outdated", "object_damaged", "mailbox_full", "stuck", "class_missing", "not_owner", "overloaded",
		"storage_full", "closing", "rejected", "other",
	}
}

// rejectReason returns the label for a rejection. "other" usually means an invalid request.
func rejectReason(err error) string {
	if _, ok := errors.AsType[*host.QuarantineError](err); ok {
		return "quarantined"
	}
	if _, ok := errors.AsType[*host.StorageVersionError](err); ok {
		return "class_outdated"
	}
	for _, r := range [...]struct {
		is   error
		name string
	}{
		{actor.ErrMailboxFull, "mailbox_full"},
		{actor.ErrDamaged, "object_damaged"},
		{actor.ErrStuck, "stuck"},
		{actor.ErrClassMissing, "class_missing"},
		{actor.ErrNotOwner, "not_owner"},
		{actor.ErrOverloaded, "overloaded"},
		{actor.ErrStorageFull, "storage_full"},
		{actor.ErrClosing, "closing"},
		{actor.ErrRejected, "rejected"},
	} {
		if errors.Is(err, r.is) {
			return r.name
		}
	}
	return "other"
}

// endCauses lists every label value that endCause can return.
func endCauses() []string {
	return []string{
		"fault", "handler_timeout", "aborted", "outcome_unknown",
		"quarantined", "class_outdated", "object_damaged", "not_owner", "overloaded", "storage_full", "closing", "rejected", "other",
	}
}

func endCause(err error) string {
	_, fault := errors.AsType[*actor.FaultError](err)
	switch {
	case fault:
		return "fault"
	case errors.Is(err, actor.ErrHandlerTimeout):
		return "handler_timeout"
	case errors.Is(err, actor.ErrAborted):
		return "aborted"
	case errors.Is(err, actor.ErrOutcomeUnknown):
		return "outcome_unknown"
	default:
		return rejectReason(err)
	}
}

// frameNames lists every label value that frameName can return.
func frameNames() []string {
	return []string{"open", "message", "close", "auto_reply", "ack", "subscribe", "unsubscribe", "channel", "other"}
}

func frameName(kind record.FrameKind) string {
	switch kind {
	case record.FrameOpen:
		return "open"
	case record.FrameMessage:
		return "message"
	case record.FrameClose:
		return "close"
	case record.FrameAutoReply:
		return "auto_reply"
	case record.FrameAck:
		return "ack"
	case record.FrameSubscribe:
		return "subscribe"
	case record.FrameUnsubscribe:
		return "unsubscribe"
	case record.FrameChannel:
		return "channel"
	default:
		return "other"
	}
}

func updateName(kind record.UpdateKind) string {
	switch kind {
	case record.UpdatePublication:
		return "publication"
	case record.UpdateState:
		return "state"
	default:
		return "other"
	}
}
