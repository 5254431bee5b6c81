package outbox

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// Overhead estimates the memory that a retained frame uses besides its data.
func Overhead(f *record.Frame) int { return 192 + record.FrameBytes(f) }

// gatewayCursor is a gateway's position in the outbox. Acknowledge starts at the cursor, so it does
// not rescan the old frames that are kept only for a slower gateway.
type gatewayCursor struct {
	last     uint64 // sequence number of the last acknowledged frame
	retained int    // number of acknowledged frames whose part is still in the outbox
}

// Outbox holds an object's retained frames, which are the frames that it sent while it had unsealed writes.
// The frames are stored in the same batch as the writes, so they are delivered if and only if the batch
// commits, even across a failover. A gateway's acknowledgement also covers its earlier frames.
//
// The frames of one batch form a part ([BatchFrames]). A part is stored under its first sequence number
// until all its frames are acknowledged. Parts can be deleted out of order when one gateway lags. A batch
// that deletes parts therefore also records each gateway's position, so that the next owner can resume
// without a gap.
type Outbox struct {
	parts     []*BatchFrames           // in ascending order
	cursors   map[uint64]gatewayCursor // by gateway
	Bytes     int                      // memory used by parts
	delivered []uint64                 // parts that the next batch deletes
	Last      uint64                   // last sequence number assigned
	Released  uint64                   // all frames up to this one were sent or dropped

	acksChanged  bool                // the acknowledged field may be out of date
	acknowledged []record.GatewayAck // gateway positions as of the last sealed batch
}

// BatchFrames holds the retained frames of one batch.
type BatchFrames struct {
	frames  []RetainedFrame // sorted by sequence number
	first   uint64
	bytes   int
	unacked int
}

// RetainedFrame is a frame addressed to one gateway. It is numbered when its batch is sealed.
type RetainedFrame struct {
	Gateway uint64
	Frame   *record.Frame
	acked   bool
}

// Post assigns sequence numbers to a batch's frames and calls Add.
func (o *Outbox) Post(frames []RetainedFrame, limit int) (dropped []uint64) {
	for _, k := range frames {
		o.Last++
		k.Frame.Number = o.Last
	}
	return o.Add(frames, limit)
}

// Add appends a batch's frames. It first drops the frames of the slowest gateways until the outbox
// holds at most limit bytes. It returns the gateways that lost frames.
func (o *Outbox) Add(frames []RetainedFrame, limit int) (dropped []uint64) {
	part := newPart(frames)
	for len(o.parts) > 0 && o.Bytes > limit {
		behind := o.parts[0].slowestGateway()
		dropped = append(dropped, behind)
		o.Acknowledge(behind, o.parts[len(o.parts)-1].last())
	}
	o.put(part)
	return dropped
}

func newPart(frames []RetainedFrame) *BatchFrames {
	p := &BatchFrames{frames: frames, first: frames[0].Frame.Number, unacked: len(frames)}
	for i, k := range frames {
		if p.bytes += Overhead(k.Frame); i == 0 || !SameData(frames[i-1].Frame.Data, k.Frame.Data) {
			p.bytes += len(k.Frame.Data)
		}
	}
	return p
}

func (o *Outbox) put(p *BatchFrames) {
	if o.cursors == nil {
		o.cursors = make(map[uint64]gatewayCursor)
	}
	o.parts = append(o.parts, p)
	o.Bytes += p.bytes
}

func (p *BatchFrames) last() uint64 { return p.frames[len(p.frames)-1].Frame.Number }

// slowestGateway returns the gateway of the first unacknowledged frame.
func (p *BatchFrames) slowestGateway() uint64 {
	for _, k := range p.frames {
		if !k.acked {
			return k.Gateway
		}
	}
	return 0
}

// Acknowledge releases the gateway's frames up to and including number.
func (o *Outbox) Acknowledge(gateway, number uint64) {
	from := o.cursors[gateway].last
	start := o.partAfter(from)
	kept, end := start, start
	for ; end < len(o.parts) && o.parts[end].first <= number; end++ {
		p := o.parts[end]
		for i := p.frameAfter(from); i < len(p.frames) && p.frames[i].Frame.Number <= number; i++ {
			if k := &p.frames[i]; k.Gateway == gateway {
				k.acked, o.acksChanged = true, true
				p.unacked--
				o.cursors[gateway] = gatewayCursor{last: k.Frame.Number, retained: o.cursors[gateway].retained + 1}
			}
		}
		if p.unacked == 0 {
			o.release(p)
			continue
		}
		o.parts[kept] = p
		kept++
	}
	if o.parts = slices.Delete(o.parts, kept, end); len(o.parts) == 0 {
		o.cursors = nil
	}
}

func (o *Outbox) release(p *BatchFrames) {
	for _, k := range p.frames {
		c := o.cursors[k.Gateway]
		c.retained--
		o.cursors[k.Gateway] = c
	}
	o.Bytes -= p.bytes
	o.delivered = append(o.delivered, p.first)
}

func (o *Outbox) partAfter(number uint64) int {
	return sort.Search(len(o.parts), func(i int) bool { return o.parts[i].last() > number })
}

func (p *BatchFrames) frameAfter(number uint64) int {
	return sort.Search(len(p.frames), func(i int) bool { return p.frames[i].Frame.Number > number })
}

// TakeChange returns and clears the outbox changes for the next batch.
func (o *Outbox) TakeChange() record.OutboxChange {
	c := record.OutboxChange{Delivered: o.delivered}
	o.delivered = nil
	slices.Sort(c.Delivered)
	if !o.acksChanged {
		return c
	}
	o.acksChanged = false
	if now := o.gatewayAcks(); !slices.Equal(now, o.acknowledged) {
		o.acknowledged, c.Acknowledged = now, now
	}
	return c
}

// gatewayAcks returns the position of each gateway for which the outbox still holds acknowledged frames.
func (o *Outbox) gatewayAcks() []record.GatewayAck {
	all := []record.GatewayAck{}
	for gateway, c := range o.cursors {
		if c.retained > 0 {
			all = append(all, record.GatewayAck{Gateway: gateway, Frame: o.lastRetained(gateway, c.last)})
		}
	}
	slices.SortFunc(all, func(a, b record.GatewayAck) int { return cmp.Compare(a.Gateway, b.Gateway) })
	return all
}

// lastRetained returns the gateway's highest sequence number in the outbox that does not exceed the
// given number.
func (o *Outbox) lastRetained(gateway, number uint64) uint64 {
	for _, p := range slices.Backward(o.parts[:min(o.partAfter(number)+1, len(o.parts))]) {
		for _, k := range slices.Backward(p.frames[:p.frameAfter(number)]) {
			if k.Gateway == gateway {
				return k.Frame.Number
			}
		}
	}
	return 0
}

// Load initializes the outbox from stored state.
func (o *Outbox) Load(parts []*BatchFrames, acknowledged []record.GatewayAck) {
	for _, part := range parts {
		o.put(part)
	}
	for _, a := range acknowledged {
		o.Acknowledge(a.Gateway, a.Frame)
	}
	o.acknowledged = acknowledged
}

// After returns the gateway's sent but unacknowledged frames with sequence numbers above last.
func (o *Outbox) After(gateway, last uint64) (frames []record.Frame) {
	for _, p := range o.parts {
		for _, k := range p.frames {
			if k.Gateway == gateway && !k.acked && k.Frame.Number > last && k.Frame.Number <= o.Released {
				frames = append(frames, *k.Frame)
			}
		}
	}
	return frames
}

// Unacknowledged returns the gateway's unacknowledged frames, in order.
func (o *Outbox) Unacknowledged(gateway uint64) (frames []*record.Frame) {
	for _, p := range o.parts {
		for i := range p.frames {
			if k := &p.frames[i]; k.Gateway == gateway && !k.acked {
				frames = append(frames, k.Frame)
			}
		}
	}
	return frames
}

// Gateways returns the gateways that have unacknowledged frames.
func (o *Outbox) Gateways() (gateways []uint64) {
	for _, p := range o.parts {
		for _, k := range p.frames {
			if !k.acked && !slices.Contains(gateways, k.Gateway) {
				gateways = append(gateways, k.Gateway)
			}
		}
	}
	return gateways
}

// SameData reports whether a and b are non-empty and refer to the same bytes in memory.
func SameData(a, b []byte) bool {
	return len(a) > 0 && len(a) == len(b) && &a[0] == &b[0]
}

// partVersion is the first byte of an encoded part. The frame count follows. Each frame then
// consists of the gateway ID (8 bytes), a flag and the length-prefixed frame. The flag is 1 if the
// frame shares the previous frame's data.
const partVersion = 1

// MinRetainedBytes is the minimum encoded size of a RetainedFrame.
const MinRetainedBytes = 8 + 1 + 1

// AppendPart appends the encoding of the frames of one batch to dst.
func AppendPart(dst []byte, frames []RetainedFrame) []byte {
	dst = append(dst, partVersion)
	dst = binary.AppendUvarint(dst, uint64(len(frames)))
	var encoded []byte
	for i, k := range frames {
		dst = binary.BigEndian.AppendUint64(dst, k.Gateway)
		f := *k.Frame
		if i > 0 && SameData(frames[i-1].Frame.Data, f.Data) {
			f.Data = nil
			dst = append(dst, 1)
		} else {
			dst = append(dst, 0)
		}
		encoded = f.Append(encoded[:0])
		dst = binary.AppendUvarint(dst, uint64(len(encoded)))
		dst = append(dst, encoded...)
	}
	return dst
}

// DecodePart is the inverse of AppendPart. first is the expected sequence number of the first
// frame. The frames alias data.
func DecodePart(first uint64, data []byte) (*BatchFrames, error) {
	r := field.NewReader(data)
	if r.Byte() != partVersion {
		r.Fail()
	}
	n := r.Count(MinRetainedBytes)
	frames := make([]RetainedFrame, 0, n)
	last := uint64(0)
	for range n {
		gateway := r.Fixed(8)
		same := r.Byte()
		f, err := record.DecodeFrame(r.Bytes(record.MaxBlobBytes))
		if err != nil || f.Number <= last || same > 1 || (same == 1 && (len(frames) == 0 || len(f.Data) > 0)) {
			r.Fail()
			break
		}
		last = f.Number
		if same == 1 {
			f.Data = frames[len(frames)-1].Frame.Data
		}
		frames = append(frames, RetainedFrame{Gateway: binary.BigEndian.Uint64(gateway), Frame: &f})
	}
	if !r.Done() || len(frames) == 0 || frames[0].Frame.Number != first {
		return nil, fmt.Errorf("%w: outbox of %d bytes", record.ErrCorrupt, len(data))
	}
	return newPart(frames), nil
}
