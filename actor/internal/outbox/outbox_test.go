package outbox

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const maxBytes = 8 << 20

// makeFrames returns one frame of size bytes per gateway.
func makeFrames(first uint64, size int, gateways ...uint64) (frames []RetainedFrame) {
	data := make([]byte, size)
	for i, gateway := range gateways {
		frames = append(
			frames,
			RetainedFrame{
				Gateway: gateway, Frame: &record.Frame{Kind: record.FrameMessage, Number: first + uint64(i), Message: actor.Text, Data: data},
			},
		)
	}
	return frames
}

func numbers(frames []record.Frame) (all []uint64) {
	for _, f := range frames {
		all = append(all, f.Number)
	}
	return all
}

func TestOutboxRetainsUntilAcknowledged(t *testing.T) {
	var o Outbox
	o.Add(makeFrames(1, 10, 7, 8), maxBytes)
	o.Add(makeFrames(3, 10, 7), maxBytes)
	o.Add(makeFrames(4, 10, 8), maxBytes)
	o.Released = 3
	for _, test := range []struct {
		gateway, last uint64
		want          []uint64
	}{{7, 0, []uint64{1, 3}}, {7, 1, []uint64{3}}, {8, 0, []uint64{2}}, {9, 0, nil}} {
		if got := numbers(o.After(test.gateway, test.last)); !slices.Equal(got, test.want) {
			t.Errorf("after(%d, %d) = %v, want %v", test.gateway, test.last, got, test.want)
		}
	}
	o.Acknowledge(7, 3)
	if got := o.TakeChange().Delivered; !slices.Equal(got, []uint64{3}) {
		t.Errorf("after the acknowledgement of 7, parts %v are delivered, want 3", got)
	}
	o.Acknowledge(8, 2)
	o.Acknowledge(8, 2)
	if got := o.TakeChange().Delivered; !slices.Equal(got, []uint64{1}) {
		t.Errorf("after the acknowledgement of 8, parts %v are delivered, want 1", got)
	}
	o.Acknowledge(8, 100)
	if got := o.TakeChange().Delivered; !slices.Equal(got, []uint64{4}) || o.Bytes != 0 || len(o.parts) != 0 {
		t.Errorf("at the end parts %v are delivered, %d bytes and %d parts left, want 4, 0, 0", got, o.Bytes, len(o.parts))
	}
}

// A new owner must not resend frames to a gateway that has acknowledged them, even if they are
// still stored for other gateways.
func TestOutboxRecordsGatewayPositions(t *testing.T) {
	var o Outbox
	o.Add(makeFrames(1, 10, 7, 8), maxBytes)
	o.Add(makeFrames(3, 10, 7), maxBytes)
	o.Add(makeFrames(4, 10, 7, 8), maxBytes)
	if got := o.TakeChange(); got.Delivered != nil || got.Acknowledged != nil {
		t.Errorf("change before any acknowledgement = %+v, want none", got)
	}
	o.Acknowledge(7, 3)
	want := []record.GatewayAck{{Gateway: 7, Frame: 1}}
	change := o.TakeChange()
	if !slices.Equal(change.Delivered, []uint64{3}) || !slices.Equal(change.Acknowledged, want) {
		t.Errorf("change = %+v, want %v", change, want)
	}
	if again := o.TakeChange(); again.Acknowledged != nil {
		t.Errorf("second change = %+v, want none", again)
	}

	next := Outbox{Released: 5}
	next.Load([]*BatchFrames{newPart(makeFrames(1, 10, 7, 8)), newPart(makeFrames(4, 10, 7, 8))}, change.Acknowledged)
	if got := numbers(next.After(7, 0)); !slices.Equal(got, []uint64{4}) {
		t.Errorf("the next owner sends %v to the gateway that is ahead, want 4", got)
	}
	if got := next.TakeChange(); got.Acknowledged != nil {
		t.Errorf("change after Load = %+v, want none", got)
	}
	next.Acknowledge(8, 2)
	if got := next.TakeChange(); got.Acknowledged == nil || len(got.Acknowledged) > 0 || !slices.Equal(got.Delivered, []uint64{1}) {
		t.Errorf("change with no gateway ahead = %+v, want the positions deleted", got)
	}
}

// Only the lagging gateway is dropped, and the newest part is always accepted.
func TestOutboxDropsSlowestGateway(t *testing.T) {
	var o Outbox
	number := uint64(1)
	for {
		dropped := o.Add(makeFrames(number, maxBytes/8, 7, 8), maxBytes)
		number += 2
		o.Acknowledge(8, number)
		if len(dropped) > 0 {
			if !slices.Equal(dropped, []uint64{7}) {
				t.Errorf("dropped %v, want 7", dropped)
			}
			break
		}
		if number > 40 {
			t.Fatal("no gateway was dropped")
		}
	}
	if got := len(o.parts); got != 1 {
		t.Errorf("%d parts are left, want the newest", got)
	}
	if dropped := o.Add(makeFrames(number, 4*maxBytes, 8), maxBytes); len(dropped) > 0 || len(o.parts) != 2 {
		t.Errorf("a large part dropped %v and left %d parts, want none and 2", dropped, len(o.parts))
	}
	if dropped := o.Add(makeFrames(number+1, 1, 8), maxBytes); !slices.Equal(dropped, []uint64{7}) && !slices.Equal(dropped, []uint64{7, 8}) {
		t.Errorf("the part after a large one dropped %v, want the lagging gateway", dropped)
	}
}

func TestOutboxPartRoundTrip(t *testing.T) {
	var part []RetainedFrame
	socket := record.NewSocketID(7, 9)
	for _, f := range []record.Frame{
		{
			Kind: record.FrameOpen, Number: 1, Socket: socket, Tags: []string{"a", "ü"}, Protocol: "chat",
			Auto: &actor.AutoReply{Request: "ping", Reply: "pong"},
		},
		{Kind: record.FrameMessage, Number: 2, Socket: socket, Message: actor.Binary, Data: []byte{0, 1}},
		{Kind: record.FrameMessage, Number: 300, Tag: "t", Except: []actor.SocketID{socket}, Message: actor.Text, Data: []byte("x")},
		{Kind: record.FrameClose, Number: 301, Socket: socket, Code: 4000, Reason: "bye"},
		{Kind: record.FrameAutoReply, Number: 302},
	} {
		part = append(part, RetainedFrame{Gateway: 7, Frame: &f})
	}
	part = append(part, makeFrames(400, 3, 7, 8, 9)...)
	data := AppendPart(nil, part)
	got, err := DecodePart(1, data)
	if err != nil {
		t.Fatal(err)
	}
	for i, k := range part {
		if got.frames[i].Gateway != k.Gateway || !reflect.DeepEqual(*got.frames[i].Frame, *k.Frame) {
			t.Errorf("frame %d round-trips as %+v, want %+v", i, got.frames[i].Frame, k.Frame)
		}
	}
	once, twice := len(AppendPart(nil, makeFrames(1, 1000, 7))), len(AppendPart(nil, makeFrames(1, 1000, 7, 8)))
	if twice-once >= 1000 {
		t.Errorf("a broadcast to one more gateway costs %d bytes, although they share its data", twice-once)
	}
}

func FuzzOutboxPart(f *testing.F) {
	f.Add(uint64(1), AppendPart(nil, makeFrames(1, 3, 7, 8)))
	f.Add(uint64(2), AppendPart(nil, makeFrames(1, 3, 7, 8)))
	f.Fuzz(func(t *testing.T, first uint64, data []byte) {
		part, err := DecodePart(first, data)
		if err != nil {
			if !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("DecodePart: %v, want ErrCorrupt", err)
			}
			return
		}
		again, err := DecodePart(first, AppendPart(nil, part.frames))
		if err != nil || len(again.frames) != len(part.frames) || again.first != part.first || again.bytes != part.bytes {
			t.Errorf("a part round-trips as another: %+v, %v, want %+v", again, err, part)
		}
	})
}
