package host

import (
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// faultBatchLocked returns the batch that must be written although the activation has
// ended by the fault of the event's own code: what keeps the event from coming
// back as if it had never run. Without it an alarm would be retried for ever (also
// by an object that does not even start), and
// a message or a close that panics would end each new activation again. It is
// written outside of the activation's view, which is gone; the next activation
// reads state after it. unstarted are events that fail with this one. nil: there is nothing
// to write, or ev is nil.
func (ev *event) faultBatchLocked(cause error, unstarted []*event) *record.Batch {
	if ev == nil || ev.source.acked || isRefusal(cause) || errors.Is(cause, actor.ErrOutcomeUnknown) || !ev.act.writes.HasRecord() {
		return nil
	}
	act, socket := ev.act, ev.source.socket
	if socket != nil && socket.bound {
		return nil // it ends with the activation
	}
	alarm := func(run *writebuffer.AlarmRun) *record.Batch {
		change := run.FailureChange()
		act.host.events.AlarmRun(run.Late, run.Retry, run.FailureOutcome(change))
		return &record.Batch{Alarm: change}
	}
	switch {
	case ev.kind == events.Start && !ev.effects.migrates: // else the alarm is not to blame, and waits until the migration is mended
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
	case ev.kind == events.Close && socket != nil: // else it had not come to the object's code
		return &record.Batch{Sockets: []record.SocketChange{{Op: record.SocketClosed, Socket: socket.id}}}
	case ev.kind == events.Message && socket != nil: // likewise
		return &record.Batch{Sockets: []record.SocketChange{{Op: record.SocketMessage, Socket: socket.id, Number: ev.source.number}}}
	}
	return nil
}

// faultCommitted takes the answer of the event's fault batch. A message or a close is over
// now: its gateway learns that, or that it was lost.
func (ev *event) faultCommitted(err error) {
	act, source := ev.act, &ev.source
	switch {
	case err != nil:
		act.fail(ev.invocation, err)
	case ev.kind == events.Message:
		ack := record.Frame{Kind: record.FrameAck, Socket: source.conn, Number: source.number}
		act.host.gateways.deliver(source.conn.Gateway(), act.target.ID, ack)
	case ev.kind == events.Close:
		id := source.closes()
		act.host.gateways.deliver(id.Gateway(), act.target.ID, record.Frame{Kind: record.FrameGone, Socket: id})
	}
}

// tellsFault reports whether the event's caller must be told that its own fault ended the
// activation. A message or a close that failed is over, not lost, unless its fault batch is.
func (ev *event) tellsFault() bool { return ev.kind != events.Message && ev.kind != events.Close }
