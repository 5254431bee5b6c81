package relay

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// socketState tracks a socket from its handshake until the object has recorded its close.
type socketState struct {
	notice []byte // the data of the latest message with record.NoticeNumber, or nil

	id           actor.SocketID
	opening      *pendingOpen // nil once the object has accepted the socket
	disconnected bool         // closed at the gateway
	unacked      []unackedMessage
	bytes        int                // total size of unacked
	sent         int                // how many of unacked were sent on the current route
	closing      *wire.SocketClosed // a close that the object has not confirmed
	closeSent    bool               // end was sent on the current route

	session   bool               // the client has a session key
	confirmed uint64             // last retained frame that the client confirmed
	replayed  uint64             // sequence number of the last replayed frame, initially that of FrameOpen
	detached  *wire.SocketClosed // the drop, which becomes the close unless the client resumes
	window    time.Duration      // how long the client can resume; 0 before FrameOpen, or if it cannot
	// slot keeps a session counted against its client's limit for as long as it can be resumed. It may be nil.
	slot *connlimit.SocketSlot

	// account charges the unacknowledged messages to the memory budget. It is nil while an external
	// client is connected, because the gateway charges that client's messages.
	account *membudget.Account
}

type unackedMessage struct {
	number  uint64
	message actor.Message
}

func (s *socketState) add(p unackedMessage) {
	size := len(p.message.Data)
	s.unacked = append(s.unacked, p)
	s.bytes += size
	if s.account != nil {
		s.account.Add(int64(size))
	}
}

// acknowledge drops the messages up to number. It returns the size of those that were sent on the
// current route.
func (s *socketState) acknowledge(number uint64) (arrived int) {
	n, freed := 0, 0
	for n < len(s.unacked) && s.unacked[n].number <= number {
		size := len(s.unacked[n].message.Data)
		if freed += size; n < s.sent {
			arrived += size
		}
		n++
	}
	s.bytes -= freed
	if s.account != nil {
		s.account.Add(-int64(freed))
	}
	if n == len(s.unacked) && cap(s.unacked) > 1 {
		s.unacked = nil // an idle socket keeps room for only one message
	} else {
		rest := copy(s.unacked, s.unacked[n:])
		clear(s.unacked[rest:])
		s.unacked = s.unacked[:rest]
	}
	s.sent = max(0, s.sent-n)
	return arrived
}

// dropAll drops all messages as if they had been acknowledged.
func (s *socketState) dropAll() (arrived int) {
	if len(s.unacked) == 0 {
		return 0
	}
	return s.acknowledge(s.unacked[len(s.unacked)-1].number)
}

// openAccount starts counting unacked against the memory budget.
func (s *socketState) openAccount(l *membudget.Budget, evict func()) {
	if s.account == nil {
		s.account = l.Open(membudget.Messages, netip.Addr{}, evict)
		s.account.Add(int64(s.bytes))
	}
}

// end returns what follows the socket's last message: its close, its drop, or nil.
func (s *socketState) end() *wire.SocketClosed { return cmp.Or(s.closing, s.detached) }

func (s *socketState) markClosed(c *wire.SocketClosed) {
	c.Dropped = false
	s.closing = c
	s.closeSent = false
	s.disconnected = true
	s.opening = nil
	s.releaseSlot()
}

func (s *socketState) releaseSlot() {
	s.slot.Release()
	s.slot = nil
}

// confirms reports whether acknowledgements must wait for this client's confirmation. They wait
// until the object has recorded the close, because the client can resume until then.
func (s *socketState) confirms() bool { return s.session && s.opening == nil }

// advanceReplay reports whether a frame is being replayed to a resumed socket. Replayed frames are
// committed together with FrameOpen, so they are numbered consecutively after it.
func (s *socketState) advanceReplay(number uint64) bool {
	if !s.session || number != s.replayed+1 {
		return false
	}
	s.replayed = number
	return true
}

// socketSet holds a stream's sockets. It is guarded by gatewayStream.mu.
type socketSet map[actor.SocketID]*socketState

// accepted returns the sockets that the object has accepted or may have accepted.
func (all socketSet) accepted() (ids []actor.SocketID) {
	for id, s := range all {
		if s.opening == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// needOwner reports whether any socket is past its handshake.
func (all socketSet) needOwner() bool {
	for _, s := range all {
		if s.opening == nil {
			return true
		}
	}
	return false
}

// connected returns the sockets that are open at the gateway.
func (all socketSet) connected() (ids []actor.SocketID) {
	for id, s := range all {
		if s.opening == nil && !s.disconnected {
			ids = append(ids, id)
		}
	}
	return ids
}

// confirmed returns the highest frame number, at most limit, that every resumable client has
// confirmed. The second result is false if there are no resumable clients.
func (all socketSet) confirmed(limit uint64) (number uint64, some bool) {
	for _, s := range all {
		if s.confirms() {
			some = true
			limit = min(limit, s.confirmed)
		}
	}
	return limit, some
}

// behind returns the sockets with sessions that have not confirmed the given frame.
func (all socketSet) behind(number uint64) (late []*socketState) {
	for _, s := range all {
		if s.confirms() && s.closing == nil && s.confirmed < number {
			late = append(late, s)
		}
	}
	return late
}
