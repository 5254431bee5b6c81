package record

import (
	"bytes"
	"errors"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

// allFrames are frames of every kind.
func allFrames() []Frame {
	socket := NewSocketID(7, 9)
	return []Frame{
		{
			Kind: FrameOpen, Number: 1, Socket: socket, Tags: []string{"a", "ü"}, Protocol: "chat",
			Auto: &actor.AutoReply{Request: "ping", Reply: "pong"},
		},
		{Kind: FrameMessage, Number: 2, Socket: socket, Message: actor.Binary, Data: []byte{0, 1}},
		{Kind: FrameMessage, Number: 300, Tag: "t", Except: []actor.SocketID{socket}, Message: actor.Text, Data: []byte("x")},
		{Kind: FrameOpen, Number: 3, Socket: NewSocketID(7, 9|SequencedBit), Session: 1 << 63},
		{Kind: FrameMessage, Number: 4, Socket: NewSocketID(7, 9|SequencedBit), Origin: 2, Message: actor.Text, Data: []byte("x")},
		{Kind: FrameClose, Number: 301, Socket: socket, Code: 4000, Reason: "bye"},
		{Kind: FrameAutoReply, Number: 302},
		{Kind: FrameAck, Number: 1 << 60, Socket: socket},
		{Kind: FrameGone, Socket: socket},
		{Kind: FrameAttached, Except: []actor.SocketID{socket}},
	}
}

func FuzzDecodeFrame(f *testing.F) {
	for _, frame := range allFrames() {
		f.Add(frame.Append(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		frame, err := DecodeFrame(data)
		if err != nil {
			if !errors.Is(err, ErrBadFrame) {
				t.Errorf("DecodeFrame: %v, want ErrBadFrame", err)
			}
			return
		}
		if again := frame.Append(nil); !bytes.Equal(again, data) {
			t.Errorf("a frame with two encodings:\n%x\n%x", data, again)
		}
	})
}
