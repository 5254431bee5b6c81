package gateway

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// finalBit marks the last frame of a message (RFC 6455 5.2). Outgoing messages are never
// fragmented, masked or compressed.
const finalBit = 0x80

// encodeFrame encodes a message as a WebSocket frame, which can be sent to any number of clients.
func encodeFrame(opcode byte, data []byte) []byte { return encodePrefixed(opcode, nil, data) }

// encodePrefixed is encodeFrame for the concatenation of prefix and data.
func encodePrefixed(opcode byte, prefix, data []byte) []byte {
	n := len(prefix) + len(data)
	frame := make([]byte, 0, 10+n)
	frame = append(frame, finalBit|opcode)
	switch {
	case n <= 125:
		frame = append(frame, byte(n))
	case n <= 0xffff:
		frame = binary.BigEndian.AppendUint16(append(frame, 126), uint16(n))
	default:
		frame = binary.BigEndian.AppendUint64(append(frame, 127), uint64(n))
	}
	return append(append(frame, prefix...), data...)
}

// encodeClose returns a Close frame. If code is 0 or 1005, the frame has no status code or reason.
// A reason that is too long is truncated at a rune boundary.
func encodeClose(code int, reason string) []byte {
	if code == 0 || code == websocket.CloseNoStatusReceived {
		return encodeFrame(websocket.CloseMessage, nil)
	}
	if len(reason) > actor.MaxReasonBytes {
		end := actor.MaxReasonBytes
		for end > 0 && !utf8.RuneStart(reason[end]) {
			end--
		}
		reason = reason[:end]
	}
	return encodeFrame(websocket.CloseMessage, websocket.FormatCloseMessage(code, reason))
}

// decodeClose parses a Close frame written by gorilla.
func decodeClose(frame []byte) (code int, reason string, ok bool) {
	if len(frame) < 4 || frame[0] != finalBit|websocket.CloseMessage || int(frame[1]) != len(frame)-2 {
		return 0, "", false
	}
	return int(binary.BigEndian.Uint16(frame[2:4])), string(frame[4:]), true
}

// closeFrameValidator detects a Close frame with a one-byte payload. Such a frame violates RFC
// 6455, but gorilla/websocket reports it as a valid close without a status.
type closeFrameValidator struct {
	header [10]byte // the next frame's header, without the mask
	have   int      // valid bytes in header
	skip   uint64   // bytes until the next header

	halfStatus bool // a Close frame had a body of one byte
}

func (f *closeFrameValidator) scan(p []byte) {
	for len(p) > 0 {
		if f.skip > 0 {
			n := min(f.skip, uint64(len(p)))
			f.skip -= n
			p = p[n:]
			continue
		}
		f.header[f.have] = p[0]
		f.have++
		p = p[1:]
		if length, ok := f.length(); ok {
			f.halfStatus = f.halfStatus || f.header[0]&0xf == websocket.CloseMessage && length == 1
			f.skip, f.have = length, 0
			if f.header[1]&maskBit != 0 {
				f.skip += maskBytes
			}
		}
	}
}

// Mask of a client's frame, RFC 6455 5.2.
const (
	maskBit   = 0x80
	maskBytes = 4
)

// length returns the payload length once the header is complete.
func (f *closeFrameValidator) length() (n uint64, ok bool) {
	if f.have < 2 {
		return 0, false
	}
	switch short := f.header[1] &^ maskBit; short {
	case 126:
		return uint64(binary.BigEndian.Uint16(f.header[2:4])), f.have == 4
	case 127:
		return binary.BigEndian.Uint64(f.header[2:10]), f.have == 10
	default:
		return uint64(short), true
	}
}
