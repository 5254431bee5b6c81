package wire

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// testFrames returns a frame of every kind for the gateway with start number 7.
func testFrames() []record.Frame {
	socket := record.NewSocketID(7, 9)
	return []record.Frame{
		{
			Kind: record.FrameOpen, Number: 1, Socket: socket, Tags: []string{"a", "ü"}, Protocol: "chat",
			Auto: &actor.AutoReply{Request: "ping", Reply: "pong"},
		},
		{Kind: record.FrameOpen, Number: 2, Socket: socket},
		{Kind: record.FrameMessage, Number: 300, Socket: socket, Message: actor.Binary, Data: []byte{0, 1}},
		{
			Kind: record.FrameMessage, Number: 4, Tag: "t", Except: []actor.SocketID{socket, record.NewSocketID(7, 1)},
			Message: actor.Text, Data: []byte("x"),
		},
		{Kind: record.FrameClose, Number: 5, Socket: socket, Code: 4000, Reason: "bye"},
		{Kind: record.FrameClose, Socket: socket},
		{Kind: record.FrameAutoReply, Number: 6, Auto: &actor.AutoReply{}},
		{Kind: record.FrameAutoReply, Number: 7},
		{Kind: record.FrameAck, Number: 1 << 60, Socket: socket},
		{Kind: record.FrameGone, Socket: socket},
		{Kind: record.FrameAttached, Except: []actor.SocketID{socket}},
	}
}

func TestFramesOnTheWire(t *testing.T) {
	for _, f := range testFrames() {
		got, err := record.DecodeFrame(AppendFrame(nil, 7, f)[1:])
		if err != nil || !reflect.DeepEqual(got, f) {
			t.Errorf("%+v arrives as %+v, %v", f, got, err)
		}
	}
	other := record.Frame{
		Kind: record.FrameMessage, Except: []actor.SocketID{record.NewSocketID(8, 1)}, Message: actor.Text,
		Data: []byte("x"),
	}
	if got, err := record.DecodeFrame(AppendFrame(nil, 7, other)[1:]); err != nil || len(got.Except) > 0 {
		t.Errorf("a socket of another gateway is sent as exclusion: %v, %v", got.Except, err)
	}
}

func TestClosingsOnTheWire(t *testing.T) {
	socket := record.NewSocketID(7, 9)
	for _, cause := range []error{nil, problem.ErrMessageTooLarge, problem.ErrNotText, problem.ErrProtocol} {
		c := SocketClosed{Info: actor.CloseInfo{Code: 1009, Reason: "r", Clean: true}, Cause: cause}
		gotSocket, got, err := DecodeClosed(AppendClosed(nil, socket, c)[1:])
		if err != nil || gotSocket != socket || got.Info != c.Info || !errors.Is(got.Cause, cause) || (cause == nil) != (got.Cause == nil) {
			t.Errorf("%+v arrives as %+v, %v", c, got, err)
		}
	}
}

// Every message that decodes survives a round trip.
func FuzzSocketWire(f *testing.F) {
	socket := record.NewSocketID(7, 9)
	for _, frame := range testFrames() {
		f.Add(AppendFrame(nil, 7, frame))
	}
	f.Add(AppendAttach(nil, AttachRequest{Last: 9, Sockets: []actor.SocketID{socket}}))
	f.Add(AppendMessage(nil, socket, 3, actor.Message{Kind: actor.Text, Data: []byte("x")}))
	f.Add(AppendAck(nil, 77))
	f.Add(AppendClosed(nil, socket, SocketClosed{Info: actor.CloseInfo{Code: 1000}, Cause: problem.ErrNotText}))
	f.Fuzz(func(t *testing.T, message []byte) {
		if len(message) == 0 {
			return
		}
		var again []byte
		var err error
		switch body := message[1:]; message[0] {
		case KindFrame:
			var frame record.Frame
			if frame, err = record.DecodeFrame(body); err == nil {
				again = AppendFrame(nil, 7, frame)
				if second, err := record.DecodeFrame(again[1:]); err != nil || second.Kind != frame.Kind ||
					second.Number != frame.Number || !bytes.Equal(second.Data, frame.Data) {
					t.Errorf("frame %+v is sent on as %+v, %v", frame, second, err)
				}
			}
		case KindAttach:
			var a AttachRequest
			if a, err = DecodeAttach(body); err == nil {
				second, err := DecodeAttach(AppendAttach(nil, a)[1:])
				if err != nil || !reflect.DeepEqual(a, second) {
					t.Errorf("attach %+v is sent on as %+v, %v", a, second, err)
				}
			}
		case KindMessage:
			if socket, number, m, err := DecodeMessage(body); err == nil {
				s, n, second, err := DecodeMessage(AppendMessage(nil, socket, number, m)[1:])
				if err != nil || s != socket || n != number || second.Kind != m.Kind || !bytes.Equal(second.Data, m.Data) {
					t.Errorf("message %d %+v is sent on as %d %+v, %v", number, m, n, second, err)
				}
			}
		case KindAck:
			if number, err := DecodeAck(body); err == nil {
				if n, err := DecodeAck(AppendAck(nil, number)[1:]); err != nil || n != number {
					t.Errorf("ack %d is sent on as %d, %v", number, n, err)
				}
			}
		case KindClosed:
			if socket, c, err := DecodeClosed(body); err == nil {
				s, second, err := DecodeClosed(AppendClosed(nil, socket, c)[1:])
				if err != nil || s != socket || second.Info != c.Info {
					t.Errorf("closing %+v is sent on as %+v, %v", c, second, err)
				}
			}
		}
	})
}

// Reassembly never produces more bytes than it received.
func FuzzReassembly(f *testing.F) {
	q := newFairQueue(1<<20, membudget.New(1<<30))
	q.push(testStream(1), make([]byte, 20<<10))
	q.push(testStream(2), []byte("x"))
	f.Add(q.dequeue(nil))
	f.Add([]byte{0, 0, 0, 0})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 1, 2, 3})
	f.Fuzz(func(t *testing.T, stream []byte) {
		r := bytes.NewReader(stream)
		parts, total := newReassembler(membudget.New(1<<30)), 0
		for {
			_, message, err := parts.next(r)
			total += len(message)
			if err != nil {
				break
			}
		}
		if total > len(stream) || parts.bytes > len(stream) {
			t.Errorf("%d bytes became %d and %d", len(stream), total, parts.bytes)
		}
	})
}

func FuzzSocketHello(f *testing.F) {
	f.Add(AppendHello(nil, []uint64{1, 2}))
	f.Fuzz(func(t *testing.T, hello []byte) {
		starts, err := ReadHello(bytes.NewReader(hello))
		if err == nil && !bytes.HasPrefix(hello, AppendHello(nil, starts)) {
			t.Errorf("hello %x gives %x", hello, starts)
		}
	})
}
