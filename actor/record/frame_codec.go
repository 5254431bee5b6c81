package record

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
)

// ErrBadFrame reports a malformed frame or an unknown frame kind.
var ErrBadFrame = errors.New("actor: invalid frame")

// Append appends the encoded frame to dst: kind, number, socket and the kind's fields. Data comes
// last, without a length prefix.
func (f *Frame) Append(dst []byte) []byte {
	dst = append(dst, byte(f.Kind))
	dst = binary.AppendUvarint(dst, f.Number)
	dst = append(dst, f.Socket[:]...)
	switch f.Kind {
	case FrameOpen:
		dst = AppendTexts(dst, f.Tags)
		return AppendAutoReply(AppendText(dst, f.Protocol), f.Auto)
	case FrameMessage:
		dst = appendSocketIDs(AppendText(dst, f.Tag), f.Except)
		return append(append(dst, byte(f.Message)), f.Data...)
	case FrameClose:
		return AppendText(binary.AppendUvarint(dst, uint64(f.Code)), f.Reason)
	case FrameAutoReply:
		return AppendAutoReply(dst, f.Auto)
	case FrameAttached:
		return appendSocketIDs(dst, f.Except)
	case FrameAck, FrameGone:
	}
	return dst
}

// DecodeFrame is the inverse of Append. The frame's data aliases data.
func DecodeFrame(data []byte) (Frame, error) {
	r := Reader{data: data}
	f := Frame{Kind: FrameKind(r.Byte()), Number: r.Uvarint()}
	copy(f.Socket[:], r.Fixed(len(f.Socket)))
	switch f.Kind {
	case FrameOpen:
		f.Tags = ReadTexts(&r)
		f.Protocol = r.Text(MaxTextBytes)
		f.Auto = ReadAutoReply(&r)
	case FrameMessage:
		f.Tag = r.Text(MaxTextBytes)
		f.Except = readSocketIDs(&r)
		f.Message = actor.MessageKind(r.Byte())
		if f.Message != actor.Text && f.Message != actor.Binary {
			r.Fail()
		}
		f.Data, r.data = r.data, nil
	case FrameClose:
		code := r.Uvarint()
		if code > 0xffff {
			r.Fail()
		}
		f.Code = int(code)
		f.Reason = r.Text(MaxTextBytes)
	case FrameAutoReply:
		f.Auto = ReadAutoReply(&r)
	case FrameAttached:
		f.Except = readSocketIDs(&r)
	case FrameAck, FrameGone:
	default:
		r.Fail()
	}
	if !r.Done() {
		return Frame{}, fmt.Errorf("%w: %d bytes of kind %d", ErrBadFrame, len(data), f.Kind)
	}
	return f, nil
}

// FrameBytes returns an upper bound on the encoded size of f, excluding Data.
func FrameBytes(f *Frame) int {
	n := 64 + len(f.Tag) + len(f.Protocol) + len(f.Reason) + len(f.Except)*len(actor.SocketID{})
	for _, tag := range f.Tags {
		n += len(tag) + 5
	}
	if f.Auto != nil {
		n += len(f.Auto.Request) + len(f.Auto.Reply)
	}
	return n
}

func appendSocketIDs(dst []byte, sockets []actor.SocketID) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(sockets)))
	for i := range sockets {
		dst = append(dst, sockets[i][:]...)
	}
	return dst
}

func readSocketIDs(r *Reader) []actor.SocketID {
	n := r.Count(len(actor.SocketID{}))
	if n == 0 {
		return nil
	}
	sockets := make([]actor.SocketID, n)
	for i := range sockets {
		copy(sockets[i][:], r.Fixed(len(actor.SocketID{})))
	}
	return sockets
}

// AppendAutoReply appends 0 if auto is nil, and otherwise 1, the request and the reply.
func AppendAutoReply(dst []byte, auto *actor.AutoReply) []byte {
	if auto == nil {
		return append(dst, 0)
	}
	return AppendText(AppendText(append(dst, 1), auto.Request), auto.Reply)
}

// ReadAutoReply is the inverse of AppendAutoReply.
func ReadAutoReply(r *Reader) *actor.AutoReply {
	switch r.Byte() {
	case 0:
	case 1:
		return &actor.AutoReply{Request: r.Text(MaxTextBytes), Reply: r.Text(MaxTextBytes)}
	default:
		r.Fail()
	}
	return nil
}
