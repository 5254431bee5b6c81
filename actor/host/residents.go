package host

import (
	"container/list"
	"runtime"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// Resident is what an activation keeps in memory that costs so much that only the objects
// which were used last may: the connection to its database.
type Resident interface {
	// Free gives the memory back. Without wait it returns at once if the resident is in use. It may be
	// called at any time, and more than once.
	Free(wait bool)
}

// residentsPart is the part of the node's ledger that residents may take.
const residentsPart = 4

// residents has the residents of a node in the order of their use, at most one of each activation. Where
// they take more than they may, those that were used longest ago are freed.
type residents struct {
	// Fixed.
	limit  int64
	ledger *membudget.Budget
	pool   *compute.Pool // for residents at work

	mu    sync.Mutex // guards the following fields; a leaf
	of    map[*activation]*residence
	order list.List // of those that take memory, the one that was used last in front
	bytes int64
}

type residence struct {
	resident Resident
	bytes    int64
	at       *list.Element // in order; nil: it takes nothing
}

func newResidents(l *membudget.Budget) *residents {
	pool := compute.NewPool(max(1, runtime.GOMAXPROCS(0)-1), l)
	return &residents{limit: l.Limit() / residentsPart, ledger: l, pool: pool, of: make(map[*activation]*residence)}
}

// admit returns the resident of an activation, which is the newcomer if it has none yet.
func (r *residents) admit(act *activation, newcomer Resident) Resident {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.of[act] == nil {
		r.of[act] = &residence{resident: newcomer}
	}
	return r.of[act].resident
}

// use notes that the activation's resident was used, and takes so many bytes now.
func (r *residents) use(act *activation, bytes int64) {
	r.mu.Lock()
	home := r.of[act]
	if home == nil { // the activation has ended, and its resident is about to be freed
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
		resident.Free(false) // one that is in use comes back at the end of that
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

// leave forgets an activation's resident and returns it; nil: it has none.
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

// ResidentOf returns the resident of the object's activation, which is the newcomer if there is none yet. It is
// freed when the node needs the room for others, and at the end of the activation.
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

// Keep notes that the resident of the object was used and takes so many bytes.
func (p Pages) Keep(bytes int64) { p.act.host.residents.use(p.act, bytes) }

// Pool returns what long computations on the pages share with all others of the node.
func (p Pages) Pool() *compute.Pool { return p.act.host.residents.pool }

// freeResidentLocked begins to free what the activation, which ends, has in memory.
func (act *activation) freeResidentLocked() {
	if resident := act.host.residents.leave(act); resident != nil {
		act.host.work.run(func() { resident.Free(true) })
	}
}
