package gateway

import (
	"encoding/binary"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// Sessions is an optional interface of a Dispatcher that lets clients resume their sockets.
type Sessions interface {
	// SocketDetached replaces SocketClosed when the client may still resume its session.
	SocketDetached(object actor.ID, socket actor.SocketID, info actor.CloseInfo)
	// Confirmed reports that the client has received all retained frames up to number.
	Confirmed(object actor.ID, socket actor.SocketID, number uint64)
}

// Probe asks an object's clients with sessions to confirm the frames up to number. It queues a ping
// with that number, which every client echoes after reading the frames before it.
func (g *Gateway) Probe(object actor.ID, number uint64) {
	if a := g.groups.get(object); a != nil {
		a.probe(frame{bytes: encodeFrame(websocket.PingMessage, binary.BigEndian.AppendUint64(nil, number))})
	}
}

func (a *broadcastGroup) probe(ping frame) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for s := range a.sessions {
		s.out.send(ping)
	}
}

// confirmed handles a pong, which may be the reply to a probe.
func (g *Gateway) confirmed(s *socket, payload string) {
	sessions, ok := g.dispatcher.(Sessions)
	if ok && s.session && len(payload) == 8 {
		sessions.Confirmed(s.object, s.id, binary.BigEndian.Uint64([]byte(payload)))
	}
}

// reportClose tells the dispatcher that a socket has closed or detached.
func (g *Gateway) reportClose(s *socket, e *closeReason) {
	if sessions, ok := g.dispatcher.(Sessions); ok && s.session && e.resumable {
		sessions.SocketDetached(s.object, s.id, e.info)
		return
	}
	g.dispatcher.SocketClosed(s.object, s.id, e.info, e.cause)
}
