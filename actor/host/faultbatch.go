package host

import (
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// failureBatchLocked returns the batch that records the failure of a blamed event, or nil. It
// reschedules an alarm or consumes a message or close, which would otherwise be redelivered and
// crash every new activation. unstarted holds the queued events that fail with ev.
func (ev *event) failureBatchLocked(cause error, unstarted []*event) *record.Batch {
	if ev == nil || ev.source.acked || isRejection(cause) || errors.Is(cause, actor.ErrOutcomeUnknown) || !ev.act.writes.HasRecord() {
		return nil
	}
	act, socket := ev.act, ev.source.socket
	if socket != nil && socket.transient {
		return nil // the socket ends with the activation
	}
	alarm := func(run *writebuffer.AlarmRun) *record.Batch {
		change := run.FailureChange()
		act.host.events.AlarmRun(run.Late, run.Retry, run.FailureOutcome(change))
		return &record.Batch{Alarm: change}
	}
	switch {
	case ev.kind == events.Start && !ev.effects.migrates: // a failed migration leaves the alarm unchanged
		if !slices.ContainsFunc(unstarted, func(ev *event) bool { return ev.kind == events.Alarm }) {
			return nil
		}
		if stored, ok, err := act.host.store.Alarm(act.target.ID); err == nil && ok {
			run := writebuffer.NewAlarmRun(stored)
			run.Postpone() // the handler has not run
			return alarm(run)
		}
	case ev.kind == events.Alarm && act.writes.Alarm.Running() != nil:
		return alarm(act.writes.Alarm.Running())
	case ev.kind == events.Close && socket != nil: // a nil socket means that the handler did not start
		return &record.Batch{Sockets: []record.SocketChange{{Op: record.SocketClosed, Socket: socket.id}}}
	case ev.kind == events.Message && socket != nil: // likewise
		return &record.Batch{Sockets: []record.SocketChange{{Op: record.SocketMessage, Socket: socket.id, Number: ev.source.number}}}
	}
	return nil
}

// failureCommitted reports the outcome of a failure batch to the gateway of a message or close.
func (ev *event) failureCommitted(err error) {
	act, source := ev.act, &ev.source
	switch {
	case err != nil:
		act.fail(ev.invocation, err)
	case ev.kind == events.Message:
		ack := record.Frame{Kind: record.FrameAck, Socket: source.conn, Number: source.number}
		act.host.gateways.Deliver(source.conn.Gateway(), act.target.ID, ack)
	case ev.kind == events.Close:
		id := source.closes()
		act.host.gateways.Deliver(id.Gateway(), act.target.ID, record.Frame{Kind: record.FrameGone, Socket: id})
	}
}

// reportsFailure reports whether the caller of a blamed event gets an error. Messages and closes
// are acknowledged instead, by failureCommitted.
func (ev *event) reportsFailure() bool { return ev.kind != events.Message && ev.kind != events.Close }
