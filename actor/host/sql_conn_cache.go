package host

import (
	"container/list"
	"runtime"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// CachedSQLConn is an activation's database connection. Connections are large, so only the most
// recently used ones stay open.
type CachedSQLConn interface {
	// Free releases the connection's memory. Unless wait is set, it does nothing while the
	// connection is in use. It may be called at any time, and repeatedly.
	Free(wait bool)
}

// connCacheDivisor limits the cache to a quarter of the memory budget.
const connCacheDivisor = 4

// sqlConnCache is a node's LRU cache of database connections, at most one per activation.
type sqlConnCache struct {
	// Immutable.
	limit  int64
	budget *membudget.Budget
	pool   *compute.Pool // runs long queries

	mu      sync.Mutex // guards the following fields; leaf lock
	entries map[*activation]*sqlConnCacheEntry
	order   list.List // entries that hold memory, most recently used first
	bytes   int64
}

type sqlConnCacheEntry struct {
	conn    CachedSQLConn
	bytes   int64
	element *list.Element // nil if the connection holds no memory
}

func newConnCache(l *membudget.Budget) *sqlConnCache {
	pool := compute.NewPool(max(1, runtime.GOMAXPROCS(0)-1), l)
	return &sqlConnCache{limit: l.Limit() / connCacheDivisor, budget: l, pool: pool, entries: make(map[*activation]*sqlConnCacheEntry)}
}

func (c *sqlConnCache) getOrAdd(act *activation, candidate CachedSQLConn) CachedSQLConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[act] == nil {
		c.entries[act] = &sqlConnCacheEntry{conn: candidate}
	}
	return c.entries[act].conn
}

// use marks a connection as recently used and updates its size. It evicts others if the cache is full.
func (c *sqlConnCache) use(act *activation, bytes int64) {
	c.mu.Lock()
	entry := c.entries[act]
	if entry == nil { // the activation has ended
		c.mu.Unlock()
		return
	}
	var old []CachedSQLConn
	c.emptyLocked(entry)
	entry.element, entry.bytes = c.order.PushFront(entry), bytes
	c.addLocked(bytes)
	for c.bytes > c.limit && c.order.Len() > 1 {
		last, _ := c.order.Back().Value.(*sqlConnCacheEntry)
		c.emptyLocked(last)
		old = append(old, last.conn)
	}
	c.mu.Unlock()
	for _, conn := range old {
		conn.Free(false) // a busy connection registers again after its query
	}
}

func (c *sqlConnCache) addLocked(bytes int64) {
	c.bytes += bytes
	c.budget.Add(membudget.Databases, bytes)
}

func (c *sqlConnCache) emptyLocked(entry *sqlConnCacheEntry) {
	if entry.element != nil {
		c.order.Remove(entry.element)
		c.addLocked(-entry.bytes)
		entry.element, entry.bytes = nil, 0
	}
}

func (c *sqlConnCache) remove(act *activation) CachedSQLConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry := c.entries[act]
	if entry == nil {
		return nil
	}
	delete(c.entries, act)
	c.emptyLocked(entry)
	return entry.conn
}

// ConnOf returns the activation's connection, registering candidate if there is none. The
// connection is freed under memory pressure and when the activation ends.
func ConnOf[R CachedSQLConn](p SQLPageStore, candidate R) R {
	p.act.mu.Lock()
	if p.act.lifecycle.ended() {
		p.act.mu.Unlock()
		candidate.Free(true)
		return candidate
	}
	defer p.act.mu.Unlock()
	return p.act.host.conns.getOrAdd(p.act, candidate).(R) //nolint:errcheck // two kinds of databases cannot share the pages
}

// Keep marks the activation's connection as recently used and updates its size in the cache.
func (p SQLPageStore) Keep(bytes int64) { p.act.host.conns.use(p.act, bytes) }

// Pool returns the node's pool for long computations.
func (p SQLPageStore) Pool() *compute.Pool { return p.act.host.conns.pool }

func (act *activation) freeConnLocked() {
	if conn := act.host.conns.remove(act); conn != nil {
		act.host.work.spawn(func() { conn.Free(true) })
	}
}
