package relay

import (
	"testing"
	"testing/synctest"
	"time"
)

type idleFlusher struct{ _ byte } // has a nonzero size, so that pointers to it are distinct

func (*idleFlusher) flush() {}

// Objects that acknowledge nothing block others only briefly.
func TestStalledWindowIsReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pumped := 0
		c := newFlowControl(func(f func()) bool { go f(); return true })
		stuck, other := new(idleFlusher), new(idleFlusher)
		for c.acquire(stuck, 1<<20, 1<<20) {
			pumped++
		}
		if pumped != linkWindow>>20 {
			t.Errorf("%d MiB were admitted, want %d", pumped, linkWindow>>20)
		}
		if c.acquire(other, 1<<20, 0) || !c.acquire(other, 1000, 0) {
			t.Error("a large message passes, or a small one does not")
		}
		time.Sleep(2*windowStallTimeout + 1)
		if !c.acquire(other, 1<<20, 0) {
			t.Error("nothing passes after a while")
		}
		c.close()
	})
}
