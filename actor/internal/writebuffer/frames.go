package writebuffer

import (
	"github.com/holdfast-dev/holdfast/actor/internal/outbox"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// RetainedFrames are the frames that go into the object's batches, so that their gateways can ask
// for them again. It is guarded by the mutex of the activation.
type RetainedFrames struct {
	current []outbox.RetainedFrame // of the batch that is gathered now
	bytes   int                    // that they take at most when they are encoded
	outbox  outbox.Outbox          // of sealed batches
	ledger  *membudget.Budget
}

// FrameGrowth returns by how much a frame to some gateways makes a batch grow at most.
func FrameGrowth(frame *record.Frame, gateways int) int {
	return len(frame.Data) + gateways*(record.FrameBytes(frame)+outbox.MinRetainedBytes)
}

// Retain puts a frame into the current batch.
func (k *RetainedFrames) Retain(gateway uint64, frame *record.Frame) {
	k.bytes += record.FrameBytes(frame) + outbox.MinRetainedBytes
	if n := len(k.current); n == 0 || !outbox.SameData(k.current[n-1].Frame.Data, frame.Data) {
		k.bytes += len(frame.Data)
	}
	k.current = append(k.current, outbox.RetainedFrame{Gateway: gateway, Frame: frame})
}

// Post gives the frames of the current batch their numbers and puts them into the outbox. It
// returns the gateways that are too far behind: frames for them were dropped.
func (k *RetainedFrames) Post() (behind []uint64) {
	if len(k.current) > 0 {
		k.count(func() { behind = k.outbox.Post(k.current, k.ledger.OutboxLimit()) })
	}
	return behind
}

// HasRoom reports whether frames can be retained and still leave a quarter of the outbox free.
func (k *RetainedFrames) HasRoom(frames []*record.Frame) bool {
	size := k.outbox.Bytes
	for _, f := range frames {
		size += outbox.Overhead(f) + len(f.Data)
	}
	return len(frames) == 0 || size <= k.ledger.OutboxLimit()/4*3
}

// seal returns what the current batch says of the frames that were posted: the number of the
// last one, and the change of the stored outbox. marks says that it may name single gateways.
func (k *RetainedFrames) seal(marks bool) (last uint64, change record.OutboxChange) {
	change = k.outbox.TakeChange(marks)
	if len(k.current) > 0 {
		last = k.outbox.Last
		change.Number = k.current[0].Frame.Number
		change.Part = outbox.AppendPart(nil, k.current)
	}
	return last, change
}

// Acknowledge drops the frames up to that number that are kept for a gateway: it has them, or
// will not ask for them.
func (k *RetainedFrames) Acknowledge(gateway, number uint64) {
	k.count(func() { k.outbox.Acknowledge(gateway, number) })
}

// Released notes that the frame with that number leaves now, and all before it have.
func (k *RetainedFrames) Released(number uint64) { k.outbox.Released = number }

// After returns the frames that were sent to a gateway which has those up to last.
func (k *RetainedFrames) After(gateway, last uint64) []record.Frame {
	return k.outbox.After(gateway, last)
}

// Unacknowledged returns the frames that a gateway may not have got, in order.
func (k *RetainedFrames) Unacknowledged(gateway uint64) []*record.Frame {
	return k.outbox.Unacknowledged(gateway)
}

// load takes over what the Store has. last is the number of the last frame.
func (k *RetainedFrames) load(last uint64, parts []*outbox.Part, acknowledged []record.GatewayAck) {
	k.outbox.Last = last
	k.outbox.Released = last
	k.count(func() { k.outbox.Load(parts, acknowledged) })
}

// Close ends the count of what the outbox holds.
func (k *RetainedFrames) Close() {
	k.ledger.Add(membudget.Objects, -int64(k.outbox.Bytes))
	k.ledger = nil
}

// count counts by how much f makes the outbox grow or shrink, until close.
func (k *RetainedFrames) count(f func()) {
	before := k.outbox.Bytes
	f()
	if k.ledger != nil {
		k.ledger.Add(membudget.Objects, int64(k.outbox.Bytes-before))
	}
}
