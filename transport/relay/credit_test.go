package relay

import (
	"testing"
	"testing/synctest"
	"time"
)

type idleBorrower struct{ _ byte } // makes values distinct

func (*idleBorrower) pump() {}

// Objects that acknowledge nothing block others only briefly.
func TestCreditIsNotLostToThoseWhoDoNotGetOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pumped := 0
		c := newCredit(func(f func()) bool { go f(); return true })
		stuck, other := new(idleBorrower), new(idleBorrower)
		for c.lend(stuck, 1<<20, 1<<20) {
			pumped++
		}
		if pumped != linkWindow>>20 {
			t.Errorf("%d MiB were lent, want %d", pumped, linkWindow>>20)
		}
		if c.lend(other, 1<<20, 0) || !c.lend(other, 1000, 0) {
			t.Error("a large message passes, or a small one does not")
		}
		time.Sleep(2*creditPatience + 1)
		if !c.lend(other, 1<<20, 0) {
			t.Error("nothing passes after a while")
		}
		c.close()
	})
}
