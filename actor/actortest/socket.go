package actortest

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// Socket is the client side of a WebSocket.
type Socket struct{ socket *hosttest.Socket }

// ID returns the socket's ID.
func (s *Socket) ID() actor.SocketID { return s.socket.ID() }

// Send sends a text message. It returns once the message is queued, or the reason why it is rejected.
func (s *Socket) Send(text string) error { return s.socket.Send(text) }

// SendMessage is like Send for a message of either kind. If m matches the object's auto-reply, the
// object does not see it.
func (s *Socket) SendMessage(m actor.Message) error { return s.socket.SendMessage(m) }

// Close closes the socket from the client side. cause is a protocol error, or nil.
func (s *Socket) Close(info actor.CloseInfo, cause error) { s.socket.Close(info, cause) }

// Received returns the messages received so far. Binary messages are hex-encoded.
func (s *Socket) Received() []string { return s.socket.Received() }

// Tags returns the tags with which the object accepted the socket.
func (s *Socket) Tags() []string { return s.socket.Tags() }

// Closed returns the close status sent by the object, and whether it has closed the socket.
func (s *Socket) Closed() (info actor.CloseInfo, ok bool) { return s.socket.Closed() }
