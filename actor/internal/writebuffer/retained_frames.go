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
	budget  *membudget.Budget
}

// FrameGrowth returns an upper bound on the bytes that frame adds to a batch when it is sent to the
// given number of gateways.
func FrameGrowth(frame *record.Frame, gateways int) int {
	return len(frame.Data) + gateways*(record.FrameBytes(frame)+outbox.MinRetainedBytes)
}

// Retain adds a frame to the open batch.
func (r *RetainedFrames) Retain(gateway uint64, frame *record.Frame) {
	r.bytes += record.FrameBytes(frame) + outbox.MinRetainedBytes
	if n := len(r.current); n == 0 || !outbox.SameData(r.current[n-1].Frame.Data, frame.Data) {
		r.bytes += len(frame.Data)
	}
	r.current = append(r.current, outbox.RetainedFrame{Gateway: gateway, Frame: frame})
}

// Post numbers the open batch's frames and adds them to the outbox. It returns the gateways whose
// frames were dropped to stay within the limit.
func (r *RetainedFrames) Post() (behind []uint64) {
	if len(r.current) > 0 {
		r.charge(func() { behind = r.outbox.Post(r.current, r.budget.OutboxLimit()) })
	}
	return behind
}

// HasRoom reports whether frames can be retained and still leave a quarter of the outbox free.
func (r *RetainedFrames) HasRoom(frames []*record.Frame) bool {
	size := r.outbox.Bytes
	for _, f := range frames {
		size += outbox.Overhead(f) + len(f.Data)
	}
	return len(frames) == 0 || size <= r.budget.OutboxLimit()/4*3
}

func (r *RetainedFrames) seal() (last uint64, change record.OutboxChange) {
	change = r.outbox.TakeChange()
	if len(r.current) > 0 {
		last = r.outbox.Last
		change.Number = r.current[0].Frame.Number
		change.Part = outbox.AppendPart(nil, r.current)
	}
	return last, change
}

// Acknowledge releases the gateway's frames up to and including number.
func (r *RetainedFrames) Acknowledge(gateway, number uint64) {
	r.charge(func() { r.outbox.Acknowledge(gateway, number) })
}

// Released records that all frames up to number have passed the output gate.
func (r *RetainedFrames) Released(number uint64) { r.outbox.Released = number }

// After returns the gateway's sent but unacknowledged frames with sequence numbers above last.
func (r *RetainedFrames) After(gateway, last uint64) []record.Frame {
	return r.outbox.After(gateway, last)
}

// Unacknowledged returns the gateway's unacknowledged frames, in order.
func (r *RetainedFrames) Unacknowledged(gateway uint64) []*record.Frame {
	return r.outbox.Unacknowledged(gateway)
}

// Gateways returns the gateways that have unacknowledged frames.
func (r *RetainedFrames) Gateways() []uint64 { return r.outbox.Gateways() }

// load initializes the outbox from stored state. last is the last sequence number assigned.
func (r *RetainedFrames) load(last uint64, parts []*outbox.BatchFrames, acknowledged []record.GatewayAck) {
	r.StartAfter(last)
	r.charge(func() { r.outbox.Load(parts, acknowledged) })
}

// StartAfter sets the number after which frames are numbered. It must be called before the first frame.
func (r *RetainedFrames) StartAfter(last uint64) { r.outbox.Last, r.outbox.Released = last, last }

// Close returns the outbox's memory to the budget.
func (r *RetainedFrames) Close() {
	r.budget.Add(membudget.Objects, -int64(r.outbox.Bytes))
	r.budget = nil
}

// charge runs f and charges the change in outbox size to the budget, unless Close was called.
func (r *RetainedFrames) charge(f func()) {
	before := r.outbox.Bytes
	f()
	if r.budget != nil {
		r.budget.Add(membudget.Objects, int64(r.outbox.Bytes-before))
	}
}
