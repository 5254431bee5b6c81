package host

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// fakeConn records calls to Free.
type fakeConn struct{ freed []bool }

func (l *fakeConn) Free(wait bool) { l.freed = append(l.freed, wait) }

func TestConnCacheEvictsLeastRecentlyUsed(t *testing.T) {
	const limit, size = 100, 10
	l := membudget.New(limit)
	r := newConnCache(l) // the cache has room for two connections
	acts, conns := make([]*activation, 3), make([]*fakeConn, 3)
	for i := range acts {
		acts[i], conns[i] = new(activation), new(fakeConn)
	}
	for _, i := range []int{0, 1, 0, 2} {
		r.getOrAdd(acts[i], conns[i])
		r.use(acts[i], size)
	}
	for i, want := range []int{0, 1, 0} {
		if got := len(conns[i].freed); got != want {
			t.Errorf("connection %d was freed %d times, want %d", i, got, want)
		}
	}
	if held := l.Held(membudget.Databases); held != 2*size {
		t.Errorf("the budget has %d bytes, want %d", held, 2*size)
	}
	if r.getOrAdd(acts[2], new(fakeConn)) != conns[2] {
		t.Error("an activation got a second connection")
	}
	for i, act := range acts {
		if r.remove(act) == nil || r.remove(act) != nil {
			t.Errorf("activation %d does not have one connection at its end", i)
		}
	}
	if held := l.Held(membudget.Databases); held != 0 {
		t.Errorf("the budget has %d bytes after all have left", held)
	}
}
