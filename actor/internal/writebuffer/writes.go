// Package writebuffer has what an object has written and the state database may not have yet:
// the batch that is gathered now, and what is to be known of those under way. The object sees it
// over what is stored.
package writebuffer

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/outbox"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Buffer is what an object has written and the Store may not have yet. It is changed only by the
// event that holds the object's gate, and guarded by the mutex of its activation.
type Buffer struct {
	view // of the keys

	changes  changes // what the current batch does besides writing keys
	stored   storedObject
	Alarm    Alarm
	reply    *actor.AutoReply // automatic
	Requests IdempotentRequests
	Frames   RetainedFrames
}

// changes is what the current batch does besides writing keys.
type changes struct {
	alarm    record.AlarmChange
	sockets  []record.SocketChange
	bytes    int // that sockets take at most when they are encoded
	auto     *record.AutoReplyChange
	migrated bool                       // the storage has come to the version of the class
	key      *record.IdempotencyChange  // of the event's request key; nil = none, or it is recorded already
	spent    []record.IdempotencyChange // records that go for it
}

// batchOverhead is at least what a batch takes besides keys, values and socket
// changes: object, class, name, alarm and automatic reply.
const batchOverhead = 16 << 10

// New returns the writes of an object of which nothing is loaded. What its frames take counts in the ledger.
func New(l *membudget.Budget) Buffer {
	return Buffer{view: newView(), Frames: RetainedFrames{ledger: l}}
}

// Load takes over what the Store has of the object; empty says that it holds nothing besides.
func (w *Buffer) Load(object store.ObjectRecord, empty bool, kept []*outbox.Part, acknowledged []record.GatewayAck) {
	w.stored = storedObject{there: true, name: object.Name, version: object.Version, emptied: empty, bank: object.Bank}
	w.reply = object.Auto
	w.Frames.load(object.Frame, kept, acknowledged)
}

// Size returns how many bytes the current batch takes at most when it is encoded.
func (w *Buffer) Size() int { return batchOverhead + w.bytes + w.changes.bytes + w.Frames.bytes }

// Unsealed reports whether the current batch has anything in it.
func (w *Buffer) Unsealed() bool { return w.changes.key != nil || w.ChangesObject() }

// ChangesObject reports whether the current batch changes the object itself.
func (w *Buffer) ChangesObject() bool {
	c := &w.changes
	return w.bytes > 0 || w.wipe || c.alarm.Op != record.AlarmKeep || len(c.sockets) > 0 || c.auto != nil || c.migrated ||
		len(w.Frames.current) > 0
}

// Dependency returns the batch on which an output depends that is made now: the current one if
// that has anything in it, and then own is true, otherwise the one before.
func (w *Buffer) Dependency() (batch uint64, own bool) {
	if w.Unsealed() {
		return w.batch, true
	}
	return w.batch - 1, false
}

// AutoReply returns the object's automatic reply, or nil.
func (w *Buffer) AutoReply() *actor.AutoReply { return w.reply }

// ChangeSocket adds a change of a socket to the current batch.
func (w *Buffer) ChangeSocket(change record.SocketChange) {
	w.modified = true
	w.changes.sockets = append(w.changes.sockets, change)
	w.changes.bytes += record.SocketChangeBytes(&change)
}

// CloseSocket makes the current batch end a socket.
func (w *Buffer) CloseSocket(socket actor.SocketID) {
	w.stored.emptied = true
	w.ChangeSocket(record.SocketChange{Op: record.SocketClosed, Socket: socket})
}

// ChangeAlarm sets or deletes the object's alarm.
func (w *Buffer) ChangeAlarm(change record.AlarmChange) {
	w.modified = true
	w.changes.alarm = change
	w.Alarm.change(change)
	if change.Op == record.AlarmDelete {
		w.stored.emptied = true
	}
}

// SetAutoReply sets the object's automatic reply; nil removes it.
func (w *Buffer) SetAutoReply(reply *actor.AutoReply) {
	w.modified = true
	w.reply = reply
	w.changes.auto = &record.AutoReplyChange{Reply: reply}
	if reply == nil {
		w.stored.emptied = true
	}
}

// Remove deletes keys that are there.
func (w *Buffer) Remove(keys []string) {
	for _, key := range keys {
		w.Set(key, nil)
		w.stored.emptied = true
	}
}

// RemoveAll deletes all keys and the alarm.
func (w *Buffer) RemoveAll() {
	w.deleteAll()
	w.ChangeAlarm(record.AlarmChange{Op: record.AlarmDelete})
	w.changes.alarm = record.AlarmChange{} // the wipe deletes it
}

// Savepoint is to what a transaction can be rolled back.
type Savepoint struct {
	keys    int32
	alarm   Alarm
	change  record.AlarmChange
	touched bool
}

// BeginTransaction begins a transaction of keys and the alarm.
func (w *Buffer) BeginTransaction() Savepoint {
	return Savepoint{
		keys: w.begin(), alarm: w.Alarm, change: w.changes.alarm, touched: w.Alarm.run != nil && w.Alarm.run.Touched,
	}
}

// EndTransaction keeps what a transaction wrote, or undoes it.
func (w *Buffer) EndTransaction(s Savepoint, keep bool) {
	w.end(s.keys, keep)
	if keep {
		return
	}
	w.Alarm = s.alarm
	w.changes.alarm = s.change
	if s.alarm.run != nil {
		s.alarm.run.Touched = s.touched
	}
}

// StartRequest makes the current batch say that a call with a request key has started.
func (w *Buffer) StartRequest(key *idempotency.Key) {
	call := w.Requests.start(key)
	w.changes.spent = key.Evicted
	w.changes.key = call.change(record.IdempotencyStarted)
}

// CompleteRequest puts the answer of a call with a request key into the current batch.
func (w *Buffer) CompleteRequest(key string, answer []byte) {
	call := w.Requests.Find(key)
	call.Response, call.State = answer, RequestCompleted
	w.changes.key = call.change(record.IdempotencyCompleted)
}

// AbortRequest ends a call without a response. Its record continues to say that it has started.
func (w *Buffer) AbortRequest(key string) {
	call := w.Requests.Find(key)
	call.State = RequestAborted
	w.changes.key = call.change(record.IdempotencyStarted)
}

// ReleaseRequest ends a call that had no effect, and deletes its record.
func (w *Buffer) ReleaseRequest(key string) {
	call := w.Requests.Find(key)
	call.State = RequestReleased
	w.changes.key = &record.IdempotencyChange{Op: record.IdempotencyExpired, Key: key, Expires: call.expires}
}

// RetainFrame adds a frame to the current batch.
func (w *Buffer) RetainFrame(gateway uint64, frame *record.Frame) {
	w.modified = true
	w.Frames.Retain(gateway, frame)
}

// TakeModified reports whether the object was modified since the previous call.
func (w *Buffer) TakeModified() bool {
	modified := w.modified
	w.modified = false
	return modified
}

// EndsEmpty reports whether the current batch deletes all keys and pages, and writes none after that.
func (w *Buffer) EndsEmpty() bool { return w.wipe && w.bytes == 0 }

// NeedsMigration returns the version of the class that has written the object, and whether that
// is older than the one given and something of it is left.
func (w *Buffer) NeedsMigration(version int) (from int, needs bool) {
	return w.stored.version, w.stored.migrates(version)
}

// Migrated notes that the storage has come to the version of the class.
func (w *Buffer) Migrated() { w.changes.migrated = true }

// HasRecord reports whether the Store has a record of the object, or will by a batch under way.
func (w *Buffer) HasRecord() bool { return w.stored.there }

// Seal closes the current batch of the object and begins the next one. version is that of its
// class. Frames.Post comes before. Records of request keys expire after keyTTL; marks says that the
// batch may name single gateways.
func (w *Buffer) Seal(object record.Target, version int, keyTTL time.Duration, marks bool) *record.Batch {
	c := &w.changes
	b := &record.Batch{Object: object.ID, Alarm: c.alarm, Sockets: c.sockets, Auto: c.auto}
	b.Frame, b.Outbox = w.Frames.seal(marks)
	if c.key != nil {
		if c.key.Op != record.IdempotencyExpired {
			c.key.Expires = time.Now().Add(keyTTL).UnixMilli()
		}
		b.Idempotency = append(c.spent, *c.key)
		w.Requests.seal(c.key, w.batch)
	}
	if w.ChangesObject() { // what is kept under a request key alone needs no record of the object
		w.stored.complete(b, object.Class, object.Name, version)
	}
	w.take(b)
	w.Reset()
	return b
}

// Reset forgets what the current batch has besides keys. What is left of a batch whose writes
// were all rolled back is no reason to seal it.
func (w *Buffer) Reset() {
	w.changes, w.modified = changes{}, false
	w.Frames.current = nil
	w.Frames.bytes = 0
}

// Confirm forgets what the Store has now: the batches up to that number.
func (w *Buffer) Confirm(number uint64) {
	w.commit(number)
	w.Requests.commit(number)
}

// FinalBatch returns the batch that an object leaves behind which goes out of memory; nil: there is
// none. The record of an object that may hold nothing any more is forgotten, if the Store finds that it is
// empty; otherwise the batch removes the frames that need not be kept.
func (w *Buffer) FinalBatch(hasSockets, marks bool) *record.Batch {
	if w.stored.there && w.stored.emptied && w.reply == nil && !hasSockets {
		return &record.Batch{DeleteIfEmpty: true}
	}
	settled := w.Frames.outbox.TakeChange(marks)
	if settled.Delivered == nil && settled.Acknowledged == nil {
		return nil
	}
	return &record.Batch{Outbox: settled}
}
