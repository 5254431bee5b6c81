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

// encodeFrame encodes a message. The result does not depend on the receiver, so broadcasts share
// it.
func encodeFrame(opcode byte, data []byte) []byte {
	frame := make([]byte, 0, 10+len(data))
	frame = append(frame, finalBit|opcode)
	switch n := len(data); {
	case n <= 125:
		frame = append(frame, byte(n))
	case n <= 0xffff:
		frame = binary.BigEndian.AppendUint16(append(frame, 126), uint16(n))
	default:
		frame = binary.BigEndian.AppendUint64(append(frame, 127), uint64(n))
	}
	return append(frame, data...)
}

// encodeClose returns a Close frame. Codes 0 and 1005 omit the status. A long reason is truncated
// at a rune boundary.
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
