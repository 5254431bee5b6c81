package actor

import (
	"context"
	"encoding/binary"
	"encoding/hex"
)

// Socket is the server end of a WebSocket. It is stored with the object, including its tags and
// attachment, so it stays open through hibernation and failover. A Socket value is valid for one
// activation, and can be compared and used as a map key.
type Socket interface {
	// ID returns an ID that stays the same when the client reconnects and resumes its session.
	ID() SocketID
	// Tags returns the socket's tags in the order in which they were given, without duplicates.
	Tags() []string
	// Protocol returns the accepted subprotocol, or "".
	Protocol() string
	// Identity returns the client that opened the socket. Its claims are updated when the client
	// resumes its session.
	Identity() Identity

	// Send queues a message, which is sent in order when earlier writes have committed. A nil error
	// does not mean that the client is still connected.
	//
	// A message sent after the handler's first write is retained, and arrives exactly once even across
	// a failover. Messages sent before the first write may be lost or repeated in a failover.
	//
	// Send returns ErrOverloaded, and sends nothing, while the node's objects are at their memory limit.
	Send(ctx context.Context, message Message) error
	// SendText is Send for a text message.
	SendText(ctx context.Context, text string) error
	// Close closes the socket after the queued messages. Code 0 sends no status, which the client sees
	// as 1005.
	Close(ctx context.Context, code int, reason string) error

	// Subscribe subscribes the socket to a channel of the publisher, or of this object if publisher is nil.
	// The publisher is not asked, so call Subscribe only for a client that may read the channel. It is a
	// write, which a transaction can roll back. The subscription lasts as long as the socket, across resumes.
	//
	// Delivery starts shortly after the commit, with the channel's state and history. Subscribing again
	// to the same channel under the same name only changes the options.
	Subscribe(ctx context.Context, publisher Stub, channel string, opt SubscribeOptions) error
	// Unsubscribe ends the subscription of that name, if there is one. Nothing that this object publishes
	// afterwards reaches the client. Updates from other objects stop when the client's node gets the change.
	Unsubscribe(ctx context.Context, name string) error
	// Subscriptions returns the names of the socket's subscriptions, oldest first.
	Subscriptions() []string

	// Attachment returns a copy of the attachment, or nil.
	Attachment(ctx context.Context) ([]byte, error)
	// SetAttachment stores up to MaxAttachmentBytes with the socket. nil removes the attachment.
	SetAttachment(ctx context.Context, attachment []byte) error
}

// SocketOptions configure [State.AcceptSocket].
type SocketOptions struct {
	Tags       []string // at most MaxTags of MaxTagBytes each, for Sockets and Broadcast
	Protocol   string   // one of the subprotocols that the client offered, or empty
	Attachment []byte   // see Socket.SetAttachment

	// NoHibernate ties the socket to the activation, which stays in memory while the socket is open.
	// If the activation ends anyway, as in a failover, the connection breaks with 1006 and cannot be
	// resumed.
	NoHibernate bool
}

// BroadcastOptions select the recipients of [State.Broadcast]. The zero value selects all sockets.
type BroadcastOptions struct {
	Tag    string   // if not empty, only sockets with this tag
	Except []Socket // sockets to leave out
	Only   []Socket // if not nil, only these; duplicates and closed sockets are ignored
}

// Message is a WebSocket message. The receiver owns Data.
type Message struct {
	Kind MessageKind
	Data []byte
}

// MessageKind distinguishes text from binary messages.
type MessageKind uint8

// The values are the opcodes of RFC 6455.
const (
	Text   MessageKind = 1
	Binary MessageKind = 2
)

// CloseInfo describes how a socket ended. A connection lost without a Close frame has Code 1006 and
// is not Clean.
type CloseInfo struct {
	Code   int
	Reason string
	Clean  bool
}

// AutoReply defines a fixed response to one text message. When a client sends Request, the node
// that holds the connection sends Reply without waking the object. It is meant for heartbeats.
type AutoReply struct {
	Request string
	Reply   string
}

// Names that clients use to resume a session after reconnecting.
const (
	// SessionParameter is the query parameter for the session key, a secret that the client
	// chooses. A client may instead send the key as the subprotocol "holdfast.session.KEY". In both
	// cases the key is removed before the request reaches the object.
	SessionParameter = "holdfast-session"
	// SessionHeader is the handshake response header that says "new" or "resumed".
	SessionHeader = "Holdfast-Session"
)

// SocketID identifies a socket, and is never reused. It consists of a gateway number and a counter.
// The gateway is the one that accepted the connection; its number changes with each restart.
type SocketID [16]byte

// Gateway returns the gateway's number.
func (id SocketID) Gateway() uint64 { return binary.BigEndian.Uint64(id[:8]) }

// String returns 32 hexadecimal digits.
func (id SocketID) String() string { return hex.EncodeToString(id[:]) }
