package host

import (
	"container/list"
	"runtime"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// CachedConn is an activation's database connection. Connections are large, so only the most
// recently used ones stay open.
type Resident interface {
	// Free releases the connection's memory. Unless wait is set, it does nothing while the
	// connection is in use. It may be called at any time, and repeatedly.
	Free(wait bool)
}

// connCacheDivisor limits the cache to a quarter of the memory budget.
const residentsPart = 4

// connCache is a node's LRU cache of database connections, at most one per activation.
type residents struct {
	// Fixed.
	limit  int64
	ledger *membudget.Budget
	pool   *compute.Pool // runs long queries

	mu    sync.Mutex // guards the following fields; a leaf
	of    map[*activation]*residence
	order list.List // entries that hold memory, most recently used first
	bytes int64
}

type residence struct {
	resident Resident
	bytes    int64
	at       *list.Element // nil if the connection holds no memory
}

func newResidents(l *membudget.Budget) *residents {
	pool := compute.NewPool(max(1, runtime.GOMAXPROCS(0)-1), l)
	return &residents{limit: l.Limit() / residentsPart, ledger: l, pool: pool, of: make(map[*activation]*residence)}
}

// getOrAdd returns the activation's connection, registering candidate if there is none.
func (r *residents) admit(act *activation, newcomer Resident) Resident {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.of[act] == nil {
		r.of[act] = &residence{resident: newcomer}
	}
	return r.of[act].resident
}

// use records a use and the current size of a connection, and evicts others if the cache is full.
func (r *residents) use(act *activation, bytes int64) {
	r.mu.Lock()
	home := r.of[act]
	if home == nil { // the activation has ended
		r.mu.Unlock()
		return
	}
	var old []Resident
	r.emptyLocked(home)
	home.at, home.bytes = r.order.PushFront(home), bytes
	r.addLocked(bytes)
	for r.bytes > r.limit && r.order.Len() > 1 {
		last, _ := r.order.Back().Value.(*residence)
		r.emptyLocked(last)
		old = append(old, last.resident)
	}
	r.mu.Unlock()
	for _, resident := range old {
		resident.Free(false) // a busy connection registers again after its query
	}
}

func (r *residents) addLocked(bytes int64) {
	r.bytes += bytes
	r.ledger.Add(membudget.Databases, bytes)
}

func (r *residents) emptyLocked(home *residence) {
	if home.at != nil {
		r.order.Remove(home.at)
		r.addLocked(-home.bytes)
		home.at, home.bytes = nil, 0
	}
}

// remove unregisters and returns the activation's connection, or nil.
func (r *residents) leave(act *activation) Resident {
	r.mu.Lock()
	defer r.mu.Unlock()
	home := r.of[act]
	if home == nil {
		return nil
	}
	delete(r.of, act)
	r.emptyLocked(home)
	return home.resident
}

// ConnOf returns the activation's connection, registering candidate if there is none. The
// connection is freed under memory pressure and when the activation ends.
func ResidentOf[R Resident](p Pages, newcomer R) R {
	p.act.mu.Lock()
	if p.act.life.ended {
		p.act.mu.Unlock()
		newcomer.Free(true)
		return newcomer
	}
	defer p.act.mu.Unlock()
	return p.act.host.residents.admit(p.act, newcomer).(R) //nolint:errcheck // two kinds of databases cannot share the pages
}

// Keep records a use of the activation's connection and its current size.
func (p Pages) Keep(bytes int64) { p.act.host.residents.use(p.act, bytes) }

// Pool returns the node's pool for long computations.
func (p Pages) Pool() *compute.Pool { return p.act.host.residents.pool }

// freeConnLocked frees the activation's connection in the background.
func (act *activation) freeResidentLocked() {
	if resident := act.host.residents.leave(act); resident != nil {
		act.host.work.run(func() { resident.Free(true) })
	}
}
