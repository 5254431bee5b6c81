package membudget

import (
	"cmp"
	"net/netip"
	"slices"
)

// evictionTargetPercent is below 100 so that the next allocation does not trigger another eviction.
const evictionTargetPercent = 90

// evict evicts accounts until usage reaches the target. Memory of accounts that are already evicted
// counts as free.
func (b *Budget) evict() {
	b.mu.Lock()
	defer b.mu.Unlock()
	remaining := b.total.Load() - b.evicting.Load()
	if remaining <= b.limit {
		return // another goroutine has made room
	}
	for _, a := range b.selectVictimsLocked(remaining - b.limit*evictionTargetPercent/100) {
		delete(b.candidates, a)
		a.mu.Lock()
		a.markEvictedLocked()
		a.mu.Unlock()
		b.evictions.Add(1)
		b.running.Go(a.onEvict)
	}
}

// accountUsage is a snapshot of one account's usage.
type accountUsage struct {
	account *Account
	weight  int64
}

// clientUsage is the usage of one IP address.
type clientUsage struct {
	weight   int64
	accounts []accountUsage // sorted by increasing weight
}

// selectVictimsLocked picks accounts until they add up to excess bytes or none is left. Each step
// takes the largest account of the currently largest client, so heavy clients shrink evenly.
func (b *Budget) selectVictimsLocked(excess int64) (victims []*Account) {
	clients := make(map[netip.Addr]*clientUsage)
	for a := range b.candidates {
		c := clients[a.from]
		if c == nil {
			c = &clientUsage{}
			clients[a.from] = c
		}
		h := accountUsage{a, a.Held()}
		c.weight += h.weight
		c.accounts = append(c.accounts, h)
	}
	for _, c := range clients {
		slices.SortFunc(c.accounts, func(a, b accountUsage) int { return cmp.Compare(a.weight, b.weight) })
	}
	for excess > 0 && len(clients) > 0 {
		from := largestClient(clients)
		c := clients[from]
		last := c.accounts[len(c.accounts)-1]
		if c.accounts = c.accounts[:len(c.accounts)-1]; len(c.accounts) == 0 {
			delete(clients, from)
		}
		c.weight -= last.weight
		excess -= last.weight
		victims = append(victims, last.account)
	}
	return victims
}

func largestClient(clients map[netip.Addr]*clientUsage) (from netip.Addr) {
	most := int64(-1)
	for addr, c := range clients {
		if c.weight > most {
			from, most = addr, c.weight
		}
	}
	return from
}
