package relay

import (
	"net/netip"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// guests counts what the sockets of another node make this one hold: messages that have
// come and that their objects are not done with. Who their clients are is not known
// here, so they all count as one. A nil one counts nothing.
type guests struct {
	ledger *membudget.Ledger
	end    func(id wire.StreamID, socket actor.SocketID) // the socket has to give way; it must not block

	mu   sync.Mutex                            // guards the following field
	held map[actor.SocketID]*membudget.Account // of those that have something
}

func newGuests(l *membudget.Ledger) *guests {
	return &guests{ledger: l, held: make(map[actor.SocketID]*membudget.Account)}
}

// hold counts bytes more, or fewer, of a socket.
func (g *guests) hold(id wire.StreamID, socket actor.SocketID, bytes int64) {
	if g == nil || bytes == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	account := g.held[socket]
	if account == nil {
		account = g.ledger.Open(membudget.Links, netip.Addr{}, func() { g.end(id, socket) })
		g.held[socket] = account
	}
	account.Add(bytes)
	if account.Held() == 0 {
		account.Close()
		delete(g.held, socket)
	}
}
