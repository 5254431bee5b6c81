package record

import (
	"encoding/binary"

	"github.com/holdfast-dev/holdfast/actor"
)

// NewSocketID joins a gateway's start number and the socket's number there.
func NewSocketID(gateway, number uint64) actor.SocketID {
	var id actor.SocketID
	binary.BigEndian.PutUint64(id[:8], gateway)
	binary.BigEndian.PutUint64(id[8:], number)
	return id
}

// Detached names a connection that no gateway holds any more, at gateway 0, which there
// never is.
func Detached(id actor.SocketID) actor.SocketID {
	clear(id[:8])
	return id
}

// FrameKind says what a gateway does with a frame.
type FrameKind uint8

// Kinds of frames. The numbers are part of the formats on wire and disk.
const (
	FrameOpen      FrameKind = 1 // the object accepted the socket: Socket, Tags, Protocol, Auto
	FrameMessage   FrameKind = 2 // a message: Message, Data, and either Socket or Tag with Except
	FrameClose     FrameKind = 3 // the object closes the socket: Socket, Code (0 = no status), Reason
	FrameAutoReply FrameKind = 4 // the object's automatic reply changed: Auto (nil = none)
	FrameAck       FrameKind = 5 // the message number Number of Socket took effect; frees window
	FrameGone      FrameKind = 6 // the object knows, durably, that Socket is closed: what SocketClosed told has arrived
	FrameAttached  FrameKind = 7 // the owner answers Attach: frames follow from here on; Except are sockets that the object does not have
)

// Frame is one step of the ordered stream from an object to one gateway. Direct
// messages, broadcasts, closes and acknowledgements share the stream, so their
// order at every socket is the order in which the object made them.
type Frame struct {
	Kind FrameKind
	// Number is that of a kept frame within its object, for FrameAck the message's. A
	// frame is kept, until its gateway has acknowledged it, if its event wrote before
	// it was made; others have no number, and may be lost when the owner changes.
	// A FrameClose without a number is the runtime's and not the object's: the
	// socket cannot go on, and its object still has to be told of its end.
	Number uint64

	Socket  actor.SocketID   // zero in a broadcast
	Tag     string           // of a broadcast: only to sockets with this tag; "" = to all
	Except  []actor.SocketID // of a broadcast: not to these
	Message actor.MessageKind
	Data    []byte // shared by all receivers: it must not be changed

	Tags     []string // of FrameOpen
	Protocol string   // of FrameOpen: the subprotocol that the object chose, or ""
	Auto     *actor.AutoReply

	Code   int
	Reason string
}

// The close status of a superseded connection. 1008 (policy violation) tells the client not to
// reconnect, so two clients that share a session key do not displace each other forever.
const (
	supersededCode   = 1008
	supersededReason = "session resumed on another connection"
)

// SupersedeFrame returns the FrameClose for a connection whose client has resumed its session on
// another one. An Attacher must respond by forwarding the connection's remaining messages and then
// reporting it closed. The frame may be delivered repeatedly.
func SupersedeFrame(conn actor.SocketID) Frame {
	return Frame{Kind: FrameClose, Socket: conn, Code: supersededCode, Reason: supersededReason}
}

// Supersedes reports whether f was made by SupersedeFrame.
func (f *Frame) Supersedes() bool {
	return f.Kind == FrameClose && f.Number == 0 && f.Code == supersededCode && f.Reason == supersededReason
}

// Gateway is the side of a socket that holds the client's connection.
type Gateway interface { //nolint:iface // the runtime calls it, and the door has it
	// Deliver takes the next frame of the object's stream. It must not block:
	// a queue that is full is the gateway's business, by its stated policy.
	Deliver(object actor.ID, frame Frame)
}

// Attacher is a Gateway that outlives owners. It has its sockets attached again
// after it lost the way to their object (Sockets.Attach), acknowledges kept frames
// (Host.Acknowledge), and sends again the messages that were not acknowledged.
type Attacher interface { //nolint:iface // likewise
	// OwnershipEnded tells that the ownership under which this node acted for the
	// objects that of selects has ended; another may follow, here or elsewhere.
	// Whatever those objects had not released is dropped. It must not block.
	OwnershipEnded(of func(object actor.ID) bool)
}
