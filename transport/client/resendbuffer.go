package client

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// resendBuffer holds a socket's messages from Send until their acknowledgement. It is guarded by
// Socket.mu.
type resendBuffer struct {
	maxMessages, maxBytes int

	messages     []outbound // in ascending order of number
	bytes        int
	last         uint64 // the last number assigned
	lastReliable uint64 // the same, not counting volatile messages
	settled      uint64 // messages up to this number were acknowledged, or reported by a reset

	// The gateway's limits on messages in flight. They are zero without a connection.
	windowMessages, windowBytes int
	sent, sentBytes             int // the leading messages that were sent on this connection
}

type outbound struct {
	actor.Message

	number   uint64
	volatile bool
}

func fits(messages, bytes, size, maxMessages, maxBytes int) bool {
	return messages < maxMessages && (messages == 0 || bytes+size <= maxBytes)
}

func (b *resendBuffer) hasRoom(size int) bool {
	return fits(len(b.messages), b.bytes, size, max(1, b.maxMessages), b.maxBytes)
}

// windowHasRoom reports whether a new message could be sent without waiting for an acknowledgement.
func (b *resendBuffer) windowHasRoom(size int) bool {
	return fits(len(b.messages), b.bytes, size, b.windowMessages, b.windowBytes)
}

func (b *resendBuffer) push(m actor.Message, volatile bool) {
	if b.last++; !volatile {
		b.lastReliable = b.last
	}
	b.messages = append(b.messages, outbound{Message: m, number: b.last, volatile: volatile})
	b.bytes += len(m.Data)
}

// next returns the next message to send, if the window has room. Staying within the window keeps
// the gateway reading, so heartbeats and confirmations never wait behind messages.
func (b *resendBuffer) next() (m outbound, ok bool) {
	if b.sent == len(b.messages) || !fits(b.sent, b.sentBytes, len(b.messages[b.sent].Data), b.windowMessages, b.windowBytes) {
		return outbound{}, false
	}
	m = b.messages[b.sent]
	b.sent++
	b.sentBytes += len(m.Data)
	return m, true
}

// acknowledge drops the sent messages up to number.
func (b *resendBuffer) acknowledge(number uint64) {
	for ; b.sent > 0 && b.messages[0].number <= number; b.sent-- {
		size := len(b.messages[0].Data)
		b.bytes, b.sentBytes, b.settled = b.bytes-size, b.sentBytes-size, b.messages[0].number
		b.messages[0] = outbound{}
		b.messages = b.messages[1:]
	}
}

// disconnect drops the volatile messages and prepares the others for resending.
func (b *resendBuffer) disconnect() {
	b.windowMessages, b.windowBytes, b.sent, b.sentBytes = 0, 0, 0, 0
	b.messages = slices.DeleteFunc(b.messages, func(m outbound) bool {
		if m.volatile {
			b.bytes -= len(m.Data)
		}
		return m.volatile
	})
}

// discard empties the buffer and returns its messages. It must follow disconnect.
func (b *resendBuffer) discard() (unconfirmed []actor.Message) {
	for _, m := range b.messages {
		unconfirmed = append(unconfirmed, m.Message)
	}
	b.messages, b.bytes = nil, 0
	return unconfirmed
}
