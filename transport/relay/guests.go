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
type remoteAccounts struct {
	budget *membudget.Ledger
	evict  func(id wire.StreamID, socket actor.SocketID) // must not block

	mu       sync.Mutex                            // guards the following field
	bySocket map[actor.SocketID]*membudget.Account // only non-empty accounts
}

func newRemoteAccounts(l *membudget.Ledger) *remoteAccounts {
	return &remoteAccounts{budget: l, bySocket: make(map[actor.SocketID]*membudget.Account)}
}

// add adjusts a socket's account by bytes, which may be negative.
func (g *remoteAccounts) add(id wire.StreamID, socket actor.SocketID, bytes int64) {
	if g == nil || bytes == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	account := g.bySocket[socket]
	if account == nil {
		account = g.budget.Open(membudget.Links, netip.Addr{}, func() { g.evict(id, socket) })
		g.bySocket[socket] = account
	}
	account.Add(bytes)
	if account.Held() == 0 {
		account.Close()
		delete(g.bySocket, socket)
	}
}
