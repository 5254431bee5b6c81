package relay

import (
	"net/netip"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// remoteAccounts counts the unhandled messages of a peer's sockets against the memory budget. Their
// client IPs are unknown here, so they count as one client. A nil value counts nothing.
type guests struct {
	ledger *membudget.Ledger
	end    func(id wire.StreamID, socket actor.SocketID) // must not block

	mu   sync.Mutex                            // guards the following field
	held map[actor.SocketID]*membudget.Account // only non-empty accounts
}

func newGuests(l *membudget.Ledger) *guests {
	return &guests{ledger: l, held: make(map[actor.SocketID]*membudget.Account)}
}

// add adjusts a socket's account by bytes, which may be negative.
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
