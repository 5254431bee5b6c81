package relay

import (
	"net/netip"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// seat is a socket of a room, from the request that asks for it until its object
// knows of its end.
type seat struct {
	id      actor.SocketID
	opening *opening      // not nil: the object has not accepted it yet
	gone    bool          // its gateway knows that it has ended
	unacked []pending     // messages that the object has not acknowledged
	bytes   int           // of unacked
	sent    int           // of unacked, on the way that the room has now
	closing *wire.Closing // the client's side is gone, which the object does not know yet
	told    bool          // closing is on its way

	session   bool          // the client may come back by another connection
	confirmed uint64        // number of the last kept frame that it has got for certain
	missed    uint64        // number of the last frame that it got because it had missed it, or of its FrameOpen
	left      *wire.Closing // its connection is gone, and the object hears so if it does not come back in time

	// account has the messages of a socket that nobody else answers for: its client
	// has gone, or is an object. nil: the gateway's socket has them.
	account *membudget.Account
}

// pending is a message that may have to be sent again.
type pending struct {
	number  uint64
	message actor.Message
}

// add takes in the next message.
func (s *seat) add(p pending) {
	size := len(p.message.Data)
	s.unacked = append(s.unacked, p)
	s.bytes += size
	if s.account != nil {
		s.account.Add(int64(size))
	}
}

// acknowledge lets go the messages up to number: those of one socket take effect in
// order. It returns the bytes of those that are on the way that the room has now.
func (s *seat) acknowledge(number uint64) (arrived int) {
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
	if n == len(s.unacked) {
		s.unacked = nil
	} else {
		rest := copy(s.unacked, s.unacked[n:])
		clear(s.unacked[rest:])
		s.unacked = s.unacked[:rest]
	}
	s.sent = max(0, s.sent-n)
	return arrived
}

// forget lets go all messages, and returns the bytes of those that are on the way that the
// room has now.
func (s *seat) forget() (arrived int) {
	if len(s.unacked) == 0 {
		return 0
	}
	return s.acknowledge(s.unacked[len(s.unacked)-1].number)
}

// answer makes the seat answer for the messages of its socket; forgo has to let them go.
func (s *seat) answer(l *membudget.Ledger, forgo func()) {
	if s.account == nil {
		s.account = l.Open(membudget.Messages, netip.Addr{}, forgo)
		s.account.Add(int64(s.bytes))
	}
}

// end notes that the client's side has ended, which the object has to hear.
func (s *seat) end(c *wire.Closing) {
	s.closing = c
	s.told = false
	s.gone = true
	s.opening = nil
}

// confirms reports whether the client has a session, and so has to confirm what it got.
func (s *seat) confirms() bool { return s.session && s.opening == nil && s.closing == nil }

// catchesUp reports whether a kept frame is one that the client missed while it was away.
// They follow its FrameOpen number by number, because one batch has them all.
func (s *seat) catchesUp(number uint64) bool {
	if !s.session || number != s.missed+1 {
		return false
	}
	s.missed = number
	return true
}
