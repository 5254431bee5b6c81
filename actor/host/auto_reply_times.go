package host

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// maxAutoReplyTimes is the size of one generation of autoReplyTimes.
const maxAutoReplyTimes = 1 << 19

// autoReplyTimes holds the time of each connection's last automatic reply, as reported by its gateway.
// It belongs to the host, so it outlasts activations; gateways report the times again to a new owner.
//
// An entry is deleted when its socket closes on this node. The entries of objects that have moved away
// are dropped with the older of two generations. The zero value is empty.
type autoReplyTimes struct {
	mu            sync.Mutex               // guards the following fields; leaf lock
	recent, older map[actor.SocketID]int64 // Unix milliseconds
}

func (a *autoReplyTimes) set(conn actor.SocketID, at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.recent == nil || len(a.recent) >= maxAutoReplyTimes {
		a.recent, a.older = make(map[actor.SocketID]int64), a.recent
	}
	a.recent[conn] = max(a.recent[conn], a.older[conn], at.UnixMilli())
	delete(a.older, conn)
}

func (a *autoReplyTimes) get(conn actor.SocketID) (at time.Time, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	milliseconds := max(a.recent[conn], a.older[conn])
	return time.UnixMilli(milliseconds), milliseconds > 0
}

func (a *autoReplyTimes) forget(conn actor.SocketID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.recent, conn)
	delete(a.older, conn)
}

// LastAutoReply returns when the socket's current connection last got an automatic reply, by the clock
// of its gateway. It reports false if it has had none.
func (s *Socket) LastAutoReply() (at time.Time, ok bool) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	return s.act.host.sockets.autoReplies.get(s.conn)
}
