package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// roomLocked reports whether the current batch may grow by so much, and still has room for
// the answer of the event that holds the gate.
func (act *activation) roomLocked(growth int) bool {
	ev := act.gate.holder
	numbers := len(ev.effects.writers) * record.SocketChangeBytes(&record.SocketChange{})
	return act.writes.Size()+growth+numbers+ev.answerRoom() <= actor.MaxBatchBytes
}

// sealFor seals what the event that ctx names has written until now.
func (act *activation) sealFor(ctx context.Context) (*event, error) {
	act.mu.Lock()
	ev, err := act.enterLocked(ctx)
	if err == nil && ev.effects.whole() {
		err = actor.ErrInTransaction
	}
	act.mu.Unlock()
	if err != nil {
		return nil, err
	}
	act.seal(ev)
	return ev, nil
}

// seal closes the current batch, if there is anything in it, and hands it to
// the committer. Only the event that holds the gate seals, so batches are
// handed over in the order of their numbers.
func (act *activation) seal(ev *event) {
	act.mu.Lock()
	ev.enforceDeferredLocked()
	if act.life.ended {
		act.mu.Unlock()
		return
	}
	if !act.writes.Unsealed() {
		act.writes.Reset()
		ev.effects.writers = nil
		act.outputs.loosen(act.writes.Current())
		act.pumpAndUnlock()
		return
	}
	host, number := act.host, act.writes.Current()
	b := act.takeLocked(ev)
	data := host.committer.encode(b)
	act.life.hold()
	act.mu.Unlock()
	answerEarly(act, b)
	held := int64(len(data))
	for i := range b.Idempotency {
		held += int64(len(b.Idempotency[i].Response)) // kept besides, for retries that come before the Store has it
	}
	for i := range b.Pages {
		host.events.PageSealed(len(b.Pages[i].Patch))
	}
	host.ledger.Add(membudget.Objects, held)
	if len(data) >= bulkBytes {
		host.bulk.add(int64(len(data)))
	}
	began := time.Now()
	host.committer.Commit(act.target.ID, act.ownership, data, func(err error) {
		host.ledger.Add(membudget.Objects, -held)
		took := time.Since(began)
		if len(data) >= bulkBytes {
			host.bulk.committed(int64(len(data)), took)
		}
		host.events.BatchDone(len(data), took, err)
		if err == nil {
			for i := range b.Idempotency { // to be removed in time
				host.keys.times.set(host.shards.of(act.target.ID), b.Idempotency[i].Expires)
			}
		}
		act.committed(number, err)
	})
}

// takeLocked makes the batch. The first batch of a socket message carries the
// message's number, so that the message takes effect once, and frees its window.
func (act *activation) takeLocked(ev *event) *record.Batch {
	w := &act.writes
	act.gate.share(w.Current())
	ev.addBatch(w.Current())
	ev.attributeWritesLocked()
	for _, inv := range ev.effects.writers {
		inv.addBatch(w.Current())
		act.markAppliedLocked(inv)
		ev.acknowledgeLocked(inv)
	}
	ev.effects.writers = nil
	// Frames were dropped for the gateways that are too far behind, and no client may go on
	// with a gap. The batch that drops them also parts their sockets from their connections and
	// sessions, so that neither a client that comes back nor the next owner can go on with them
	// before the object has heard that they are closed.
	for _, gateway := range w.Frames.Post() {
		var cut []actor.SocketID
		for _, socket := range act.sockets.of(gateway) {
			cut = append(cut, socket.conn)
			act.sockets.depart(socket.conn, w.Current(), w.Committed())
			socket.storeLocked(act.sockets.hold(socket, record.Session{}, record.Detached(socket.conn), socket.number))
		}
		act.host.events.OutboxOverrun(act.class.name, len(cut))
		act.host.work.run(func() { act.host.sockets.cut(act.target.ID, cut) }) // an event is running, so Close still waits
	}
	object := record.Target{Class: act.target.Class, ID: act.target.ID, Name: act.name}
	return w.Seal(object, act.class.Version, act.host.keys.limits.TTL, act.host.committer.marksGateways())
}

// committed takes the answer of a batch. The answers come in the order of the batches.
func (act *activation) committed(number uint64, err error) {
	act.mu.Lock()
	act.life.release()
	if err == nil {
		if !act.outputs.lost.covers(number) {
			act.writes.Confirm(number)
		}
		act.pumpAndUnlock()
		return
	}
	act.mu.Unlock()
	if !isRefusal(err) && !errors.Is(err, actor.ErrOutcomeUnknown) {
		err = fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, err)
	}
	act.lose(err, number)
}

// commitBeside commits a batch that is none of an event's writes. done gets the answer,
// without the lock; the activation, which the caller has held for it, is not settled before.
func (act *activation) commitBeside(b *record.Batch, done func(err error)) {
	b.Object = act.target.ID
	act.host.committer.write(act.ownership, b, func(err error) {
		done(err)
		act.letGo()
	})
}

// letGo ends a hold of the activation, see life.hold.
func (act *activation) letGo() {
	act.mu.Lock()
	act.life.release()
	act.pumpAndUnlock()
}
