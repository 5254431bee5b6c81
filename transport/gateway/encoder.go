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
