package outbox

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// Overhead estimates the memory that a retained frame uses besides its data.
func Overhead(f *record.Frame) int { return 192 + record.FrameBytes(f) }

// cursor is a gateway's position in the outbox. It keeps acknowledgements cheap while the outbox
// is large because another gateway is behind.
type cursor struct {
	last     uint64 // number of the last frame that it acknowledged
	retained int    // acknowledged frames whose parts are still needed
}

// Outbox holds the kept frames of an object: those that were made while their
// event had unsealed writes. They are in the batch of those writes, so that they
// are sent if and only if it takes effect, whichever node owns the object then. A frame
// leaves the outbox when its gateway has acknowledged it, or a later one.
//
// The frames of one batch are one part, which the state keeps under the number of
// its first frame until all of them have left. A part may go while an older one is
// still needed for another gateway. So the batch that removes it also says how far
// each gateway is: the next owner sends what follows that, without a gap.
type Outbox struct {
	parts     []*Part           // in ascending order
	cursors   map[uint64]cursor // by gateway
	Bytes     int               // of parts
	delivered []uint64          // numbers of parts to be removed with the next batch, ascending
	Last      uint64            // number of the last frame that was posted
	Released  uint64            // number of the last frame that was sent; all before it were, or were dropped

	moved        bool                // frames have left since acknowledged was made
	acknowledged []record.GatewayAck // as the state has it, or will by a batch under way
}

// Part is the kept frames of one batch.
type Part struct {
	frames []RetainedFrame // in ascending order of their numbers
	first  uint64
	bytes  int
	open   int // frames that have not left
}

// RetainedFrame is a frame to one gateway. Its number is set when its batch is sealed.
type RetainedFrame struct {
	Gateway uint64
	Frame   *record.Frame
	left    bool
}

// Post gives the frames of a batch their numbers, which follow the last one, and adds them.
func (o *Outbox) Post(frames []RetainedFrame, limit int) (cut []uint64) {
	for _, k := range frames {
		o.Last++
		k.Frame.Number = o.Last
	}
	return o.Add(frames, limit)
}

// Add takes in the frames of a batch and returns the gateways that are too far
// behind: what they still had to get is dropped until the older parts fit into limit bytes.
func (o *Outbox) Add(frames []RetainedFrame, limit int) (cut []uint64) {
	part := newPart(frames)
	for len(o.parts) > 0 && o.Bytes > limit {
		behind := o.parts[0].behind()
		cut = append(cut, behind)
		o.Acknowledge(behind, o.parts[len(o.parts)-1].last())
	}
	o.put(part)
	return cut
}

func newPart(frames []RetainedFrame) *Part {
	p := &Part{frames: frames, first: frames[0].Frame.Number, open: len(frames)}
	for i, k := range frames {
		if p.bytes += Overhead(k.Frame); i == 0 || !SameData(frames[i-1].Frame.Data, k.Frame.Data) {
			p.bytes += len(k.Frame.Data)
		}
	}
	return p
}

func (o *Outbox) put(p *Part) {
	if o.cursors == nil {
		o.cursors = make(map[uint64]cursor)
	}
	o.parts = append(o.parts, p)
	o.Bytes += p.bytes
}

func (p *Part) last() uint64 { return p.frames[len(p.frames)-1].Frame.Number }

// behind returns the gateway of the first frame that has not left.
func (p *Part) behind() uint64 {
	for _, k := range p.frames {
		if !k.left {
			return k.Gateway
		}
	}
	return 0
}

// Acknowledge lets go what the gateway has got: everything up to that number.
func (o *Outbox) Acknowledge(gateway, number uint64) {
	from := o.cursors[gateway].last
	start := o.partAfter(from)
	kept, end := start, start
	for ; end < len(o.parts) && o.parts[end].first <= number; end++ {
		p := o.parts[end]
		for i := p.frameAfter(from); i < len(p.frames) && p.frames[i].Frame.Number <= number; i++ {
			if k := &p.frames[i]; k.Gateway == gateway {
				k.left, o.moved = true, true
				p.open--
				o.cursors[gateway] = cursor{last: k.Frame.Number, retained: o.cursors[gateway].retained + 1}
			}
		}
		if p.open == 0 {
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

// release accounts for the removal of a part whose frames are all acknowledged.
func (o *Outbox) release(p *Part) {
	for _, k := range p.frames {
		c := o.cursors[k.Gateway]
		c.retained--
		o.cursors[k.Gateway] = c
	}
	o.Bytes -= p.bytes
	o.delivered = append(o.delivered, p.first)
}

// partAfter returns the index of the first part that has a frame after number.
func (o *Outbox) partAfter(number uint64) int {
	return sort.Search(len(o.parts), func(i int) bool { return o.parts[i].last() > number })
}

// frameAfter returns the index of the first frame after number.
func (p *Part) frameAfter(number uint64) int {
	return sort.Search(len(p.frames), func(i int) bool { return p.frames[i].Frame.Number > number })
}

// TakeChange returns what the next batch says of the frames that have left, once. Without
// marks it says nothing of single gateways yet.
func (o *Outbox) TakeChange(marks bool) record.OutboxChange {
	c := record.OutboxChange{Delivered: o.delivered}
	o.delivered = nil
	slices.Sort(c.Delivered)
	if !o.moved || !marks {
		return c
	}
	o.moved = false
	if now := o.ahead(); !slices.Equal(now, o.acknowledged) {
		o.acknowledged, c.Acknowledged = now, now
	}
	return c
}

// ahead returns the gateways that have frames which are kept for others, and how far they are.
func (o *Outbox) ahead() []record.GatewayAck {
	all := []record.GatewayAck{}
	for gateway, c := range o.cursors {
		if c.retained > 0 {
			all = append(all, record.GatewayAck{Gateway: gateway, Frame: o.lastRetained(gateway, c.last)})
		}
	}
	slices.SortFunc(all, func(a, b record.GatewayAck) int { return cmp.Compare(a.Gateway, b.Gateway) })
	return all
}

// lastRetained returns the number of the gateway's last frame in the outbox, up to number.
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

// Load takes over what the state has.
func (o *Outbox) Load(parts []*Part, acknowledged []record.GatewayAck) {
	for _, part := range parts {
		o.put(part)
	}
	for _, a := range acknowledged {
		o.Acknowledge(a.Gateway, a.Frame)
	}
	o.acknowledged = acknowledged
}

// After returns the frames that were sent to a gateway which has those up to last.
func (o *Outbox) After(gateway, last uint64) (frames []record.Frame) {
	for _, p := range o.parts {
		for _, k := range p.frames {
			if k.Gateway == gateway && !k.left && k.Frame.Number > last && k.Frame.Number <= o.Released {
				frames = append(frames, *k.Frame)
			}
		}
	}
	return frames
}

// Unacknowledged returns the frames that a gateway may not have got, in order.
func (o *Outbox) Unacknowledged(gateway uint64) (frames []*record.Frame) {
	for _, p := range o.parts {
		for i := range p.frames {
			if k := &p.frames[i]; k.Gateway == gateway && !k.left {
				frames = append(frames, k.Frame)
			}
		}
	}
	return frames
}

// SameData reports whether two frames share their data.
func SameData(a, b []byte) bool {
	return len(a) > 0 && len(a) == len(b) && &a[0] == &b[0]
}

// partVersion is the first byte of an encoded part:
//
//	version 1: version, number of frames, of each: gateway (8 bytes), 1 if its data
//	           is that of the frame before, length of the frame, the frame
const partVersion = 1

// MinRetainedBytes is the least size of a kept frame.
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

// DecodePart is the inverse of AppendPart, for the part whose first frame
// has that number. The frames alias data.
func DecodePart(first uint64, data []byte) (*Part, error) {
	r := record.NewReader(data)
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
