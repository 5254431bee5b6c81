package writebuffer

import (
	"github.com/holdfast-dev/holdfast/actor/internal/outbox"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// RetainedFrames holds the frames that are stored with an object's batches so that they can be
// resent. It is guarded by the activation's mutex.
type RetainedFrames struct {
	current []outbox.RetainedFrame // frames of the open batch
	bytes   int                    // upper bound on the encoded size of current
	outbox  outbox.Outbox          // frames of sealed batches
	ledger  *membudget.Budget
}

// FrameGrowth returns an upper bound on the bytes that frame adds to a batch when it is sent to the
// given number of gateways.
func FrameGrowth(frame *record.Frame, gateways int) int {
	return len(frame.Data) + gateways*(record.FrameBytes(frame)+outbox.MinRetainedBytes)
}

// Retain adds a frame to the open batch.
func (k *RetainedFrames) Retain(gateway uint64, frame *record.Frame) {
	k.bytes += record.FrameBytes(frame) + outbox.MinRetainedBytes
	if n := len(k.current); n == 0 || !outbox.SameData(k.current[n-1].Frame.Data, frame.Data) {
		k.bytes += len(frame.Data)
	}
	k.current = append(k.current, outbox.RetainedFrame{Gateway: gateway, Frame: frame})
}

// Post numbers the open batch's frames and adds them to the outbox. It returns the gateways whose
// frames were dropped to stay within the limit.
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

// seal returns the open batch's last sequence number and its outbox change.
func (k *RetainedFrames) seal(marks bool) (last uint64, change record.OutboxChange) {
	change = k.outbox.TakeChange(marks)
	if len(k.current) > 0 {
		last = k.outbox.Last
		change.Number = k.current[0].Frame.Number
		change.Part = outbox.AppendPart(nil, k.current)
	}
	return last, change
}

// Acknowledge releases the gateway's frames up to and including number.
func (k *RetainedFrames) Acknowledge(gateway, number uint64) {
	k.count(func() { k.outbox.Acknowledge(gateway, number) })
}

// Released records that all frames up to number have passed the output gate.
func (k *RetainedFrames) Released(number uint64) { k.outbox.Released = number }

// After returns the gateway's sent but unacknowledged frames with sequence numbers above last.
func (k *RetainedFrames) After(gateway, last uint64) []record.Frame {
	return k.outbox.After(gateway, last)
}

// Unacknowledged returns the gateway's unacknowledged frames, in order.
func (k *RetainedFrames) Unacknowledged(gateway uint64) []*record.Frame {
	return k.outbox.Unacknowledged(gateway)
}

// load initializes the outbox from stored state. last is the last sequence number assigned.
func (k *RetainedFrames) load(last uint64, parts []*outbox.Part, acknowledged []record.GatewayAck) {
	k.outbox.Last = last
	k.outbox.Released = last
	k.count(func() { k.outbox.Load(parts, acknowledged) })
}

// Close returns the outbox's memory to the budget.
func (k *RetainedFrames) Close() {
	k.ledger.Add(membudget.Objects, -int64(k.outbox.Bytes))
	k.ledger = nil
}

// charge runs f and charges the change in outbox size to the budget, unless Close was called.
func (k *RetainedFrames) count(f func()) {
	before := k.outbox.Bytes
	f()
	if k.ledger != nil {
		k.ledger.Add(membudget.Objects, int64(k.outbox.Bytes-before))
	}
}
