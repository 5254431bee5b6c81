package membudget

import (
	"cmp"
	"net/netip"
	"slices"
)

// reliefPercent is the part of the limit to which the ledger is brought down once
// the limit is passed, so that not every byte after it ends somebody.
const reliefPercent = 90

// relieve ends holders until what remains fits. Those that had to give way before
// and have not given back yet count as gone.
func (l *Budget) relieve() {
	l.mu.Lock()
	defer l.mu.Unlock()
	remaining := l.total.Load() - l.dying.Load()
	if remaining <= l.limit {
		return // somebody else was here first
	}
	for _, a := range l.chooseLocked(remaining - l.limit*reliefPercent/percent) {
		delete(l.listed, a)
		a.mu.Lock()
		a.endLocked()
		a.mu.Unlock()
		l.ended.Add(1)
		l.running.Go(a.end)
	}
}

// holder is an account at the moment of a choice.
type holder struct {
	account *Account
	weight  int64
}

// client is all that one address holds.
type client struct {
	weight  int64
	holders []holder // the largest last
}

// chooseLocked returns the holders whose end frees excess bytes, or all there are:
// of the address that holds most the largest, then the same again, so that two
// greedy addresses come down together.
func (l *Budget) chooseLocked(excess int64) (gone []*Account) {
	clients := make(map[netip.Addr]*client)
	for a := range l.listed {
		c := clients[a.from]
		if c == nil {
			c = &client{}
			clients[a.from] = c
		}
		h := holder{a, a.Held()}
		c.weight += h.weight
		c.holders = append(c.holders, h)
	}
	for _, c := range clients {
		slices.SortFunc(c.holders, func(a, b holder) int { return cmp.Compare(a.weight, b.weight) })
	}
	for excess > 0 && len(clients) > 0 {
		from := greediest(clients)
		c := clients[from]
		last := c.holders[len(c.holders)-1]
		if c.holders = c.holders[:len(c.holders)-1]; len(c.holders) == 0 {
			delete(clients, from)
		}
		c.weight -= last.weight
		excess -= last.weight
		gone = append(gone, last.account)
	}
	return gone
}

func greediest(clients map[netip.Addr]*client) (from netip.Addr) {
	most := int64(-1)
	for addr, c := range clients {
		if c.weight > most {
			from, most = addr, c.weight
		}
	}
	return from
}
