package gateway

import (
	"encoding/binary"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// Sessions is what a Dispatcher is, too, if clients may come back to their sockets
// by another connection. Without it every end is told by SocketClosed.
type Sessions interface {
	// SocketLeft tells that the connection of a socket with a session is gone, but
	// that its client may come back: once, in place of SocketClosed.
	SocketLeft(object actor.ID, socket actor.SocketID, info actor.CloseInfo)
	// Confirmed tells that the client has got every kept frame up to that number.
	Confirmed(object actor.ID, socket actor.SocketID, number uint64)
}

// Probe asks the clients with sessions of an object to confirm what they got: by a
// ping behind the frames, which every browser answers by itself when it has read
// what came before. The number comes back in the pong.
func (g *Gateway) Probe(object actor.ID, number uint64) {
	if a := g.audiences.get(object); a != nil {
		a.probe(frame{bytes: encodeFrame(websocket.PingMessage, binary.BigEndian.AppendUint64(nil, number))})
	}
}

func (a *audience) probe(ping frame) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for s := range a.sessions {
		s.out.send(ping)
	}
}

// confirmed takes the pong that answers a probe. Others mean nothing more than that the
// client lives.
func (g *Gateway) confirmed(s *socket, payload string) {
	sessions, ok := g.dispatcher.(Sessions)
	if ok && s.session && len(payload) == 8 {
		sessions.Confirmed(s.object, s.id, binary.BigEndian.Uint64([]byte(payload)))
	}
}

// ended lets the object know of the end of a socket, unless its client may come
// back: its connection broke, or this node stops.
func (g *Gateway) ended(s *socket, e *ending) {
	if sessions, ok := g.dispatcher.(Sessions); ok && s.session && e.back {
		sessions.SocketLeft(s.object, s.id, e.info)
		return
	}
	g.dispatcher.SocketClosed(s.object, s.id, e.info, e.cause)
}
