package membudget

import (
	"cmp"
	"net/netip"
	"slices"
)

// evictionTargetPercent is below 100 so that the next allocation does not trigger another eviction.
const reliefPercent = 90

// evict evicts accounts until usage reaches the target. Memory of accounts that are already evicted
// counts as free.
func (l *Budget) relieve() {
	l.mu.Lock()
	defer l.mu.Unlock()
	remaining := l.total.Load() - l.dying.Load()
	if remaining <= l.limit {
		return // another goroutine has made room
	}
	for _, a := range l.chooseLocked(remaining - l.limit*reliefPercent/100) {
		delete(l.listed, a)
		a.mu.Lock()
		a.endLocked()
		a.mu.Unlock()
		l.ended.Add(1)
		l.running.Go(a.end)
	}
}

// accountUsage is a snapshot of one account's usage.
type holder struct {
	account *Account
	weight  int64
}

// clientUsage is the usage of one IP address.
type client struct {
	weight  int64
	holders []holder // sorted by increasing weight
}

// selectVictimsLocked picks accounts until they add up to excess bytes or none is left. Each step
// takes the largest account of the currently largest client, so heavy clients shrink evenly.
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
