package players

import (
	"encoding/binary"
	"time"
)

// InputInterval is the time between two inputs of a player.
const InputInterval = 100 * time.Millisecond

// Protocol is the message format of a game server.
type Protocol interface {
	// AppendInput appends a player's input number seq, and reports whether it is a binary message.
	AppendInput(b []byte, seq int) (message []byte, isBinary bool)
	// Receive reports whether a message is a tick. If reply is not nil, it is sent as a binary message.
	Receive(message []byte) (tick bool, reply []byte)
	// Applied returns the number of the last input that a tick reflects, for the player who has joined
	// with url. ok is false if the format does not tell.
	Applied(tick []byte, url string) (seq int, ok bool)
}

// Sample holds the measurements of a period.
type Sample struct {
	Length  time.Duration
	Players int
	Gaps    []time.Duration // for each tick received, the time since the player's previous tick
	Inputs  int             // inputs sent
	Backlog int             // the most inputs of one player that its last tick did not reflect
	Err     error           // the first lost connection, or nil
}

// WebSocket opcodes.
const (
	opText   = 1
	opBinary = 2
	opClose  = 8
	opPing   = 9
	opPong   = 10
)

// appendFrame appends a masked frame with a payload of at most 125 bytes.
func appendFrame(b []byte, opcode byte, payload []byte) []byte {
	mask := [4]byte{0x37, 0xfa, 0x21, 0x3d}
	b = append(append(b, 0x80|opcode, 0x80|byte(len(payload))), mask[:]...)
	for i, c := range payload {
		b = append(b, c^mask[i%len(mask)])
	}
	return b
}

// cutFrame removes the first frame from b. ok is false if it is incomplete. The servers under test
// send neither fragments nor frames of 64 KiB or more.
func cutFrame(b []byte) (opcode byte, payload, rest []byte, ok bool) {
	if len(b) < 2 {
		return 0, nil, b, false
	}
	header, size := 2, int(b[1])
	if size >= 126 {
		if header = 4; len(b) < header {
			return 0, nil, b, false
		}
		size = int(binary.BigEndian.Uint16(b[2:]))
	}
	if len(b) < header+size {
		return 0, nil, b, false
	}
	return b[0] & 0x0f, b[header : header+size], b[header+size:], true
}
