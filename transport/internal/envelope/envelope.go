package envelope

import (
	"bytes"
	"errors"
	"strconv"
)

// Kind is the first byte of a message, an upper-case letter.
type Kind byte

// The kinds of message. Only the gateway sends Hello, Refused and Ack.
const (
	Hello     Kind = 'H' // the first message; the payload is a Greeting
	Refused   Kind = 'R' // the only message after a failed handshake: its HTTP status, and a Refusal
	Message   Kind = 'M' // an application message and its sequence number
	Ack       Kind = 'A' // the object has handled the client's messages up to the number
	Confirm   Kind = 'C' // the client echoes it to confirm that it has all earlier messages
	Heartbeat Kind = 'P' // the gateway replies with the payload Nodes
)

const (
	// MaxNumber is the highest number, which is also the highest integer that JavaScript represents exactly.
	MaxNumber = 1<<53 - 1
	// MaxHeaderBytes is the size of the longest header: a kind, the digits of MaxNumber and a space.
	MaxHeaderBytes = 1 + 16 + 1
	// CloseResuming is the close code with which a client leaves a connection but keeps its session.
	// A browser cannot drop a connection without sending a Close frame.
	CloseResuming = 4012
)

// RefusalProtocol is the subprotocol that a client offers to get Refused instead of an HTTP error.
const RefusalProtocol = "holdfast.refusal"

// Refusal is the payload of Refused.
type Refusal struct {
	Problem string `json:"problem"` // the response's Holdfast-Problem; empty if the application has responded
	Body    string `json:"body"`    // the beginning of the response's body; may be withheld
}

// Nodes names the nodes that serve a socket. A name is empty if it is unknown or not disclosed.
type Nodes struct {
	Gateway string `json:"gateway"`
	Owner   string `json:"owner"`
}

// Greeting is the payload of Hello.
type Greeting struct {
	Nodes

	Session        string `json:"session"`        // changes when a new session begins
	WindowMessages int    `json:"windowMessages"` // limits the client's messages in flight
	WindowBytes    int    `json:"windowBytes"`    // limits their payloads, unless there is only one
}

// AppendHeader appends the bytes that precede a payload.
func AppendHeader(dst []byte, kind Kind, number uint64) []byte {
	return append(strconv.AppendUint(append(dst, byte(kind)), number, 10), ' ')
}

// ErrMalformed reports a message without a valid header.
var ErrMalformed = errors.New("malformed message header")

// Parse splits a message. It accepts unknown kinds. The payload aliases message.
func Parse(message []byte) (kind Kind, number uint64, payload []byte, err error) {
	end := bytes.IndexByte(message[:min(len(message), MaxHeaderBytes)], ' ')
	if end < 2 || message[0] < 'A' || message[0] > 'Z' || message[1] == '0' && end > 2 {
		return 0, 0, nil, ErrMalformed
	}
	if number, err = strconv.ParseUint(string(message[1:end]), 10, 64); err != nil || number > MaxNumber {
		return 0, 0, nil, ErrMalformed
	}
	return Kind(message[0]), number, message[end+1:], nil
}
