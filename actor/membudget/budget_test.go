package membudget

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func address(n byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, n}) }

// hold opens an account of the given size and counts its evictions.
func hold(l *Budget, from netip.Addr, bytes int64, evictions *atomic.Int32) *Account {
	var a *Account
	a = l.Open(Messages, from, func() { evictions.Add(1); a.Close() })
	a.Add(bytes)
	return a
}

func TestMemoryLimitEvictsLargestConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(10 << 20)
		var honest, attacker, later atomic.Int32
		hold(l, address(1), 4<<20, &honest) // the largest single account
		for range 6 {
			hold(l, address(2), 1<<20, &attacker)
		}
		synctest.Wait()
		if honest.Load()+attacker.Load() != 0 {
			t.Fatalf("at the limit, %d and %d accounts were evicted, want none", honest.Load(), attacker.Load())
		}
		hold(l, address(3), 1<<20, &later)
		synctest.Wait()
		if honest.Load() != 0 || later.Load() != 0 || attacker.Load() != 2 {
			t.Errorf("evicted %d of the large account, %d new, %d of the largest client; want 0, 0, 2", honest.Load(), later.Load(), attacker.Load())
		}
		if got, want := l.Total(), int64(9<<20); got != want {
			t.Errorf("Total() = %d after eviction, want %d", got, want)
		}
		if l.evicting.Load() != 0 {
			t.Errorf("evicting = %d after all accounts closed, want 0", l.evicting.Load())
		}
	})
}

func TestEvictedMemoryCountsAsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(10 << 20)
		var evictions, other atomic.Int32
		slow := l.Open(Messages, address(1), func() { evictions.Add(1) }) // releases its memory later
		slow.Add(9 << 20)
		hold(l, address(2), 2<<20, &other)
		synctest.Wait()
		hold(l, address(2), 2<<20, &other)
		synctest.Wait()
		if evictions.Load() != 1 || other.Load() != 0 {
			t.Errorf("evicted %d of the largest client and %d others, want 1 and 0", evictions.Load(), other.Load())
		}
		slow.Close()
		if got, want := l.Total(), int64(4<<20); got != want || l.evicting.Load() != 0 {
			t.Errorf("Total() = %d with %d evicting, want %d and 0", got, l.evicting.Load(), want)
		}
	})
}

func TestSmallAccountsAreExempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(1 << 20)
		var evictions atomic.Int32
		l.Add(Objects, 2<<20)
		for range 200 {
			l.Open(Bodies, address(1), func() { evictions.Add(1) }).Add(smallBytes)
		}
		for range l.Limit() / socketShare / smallBytes {
			hold(l, address(1), smallBytes, &evictions)
		}
		for range 200 {
			hold(l, address(1), tinyBytes, &evictions)
		}
		small := hold(l, address(1), 1, &evictions)
		began := time.Now()
		small.Wait(t.Context())
		synctest.Wait()
		if waited := time.Since(began); evictions.Load() != 0 || waited != 0 {
			t.Errorf("evicted %d small accounts and waited %v, want neither", evictions.Load(), waited)
		}
	})
}

func TestSmallSocketsCannotFillTheBudget(t *testing.T) {
	for _, kind := range []Kind{Messages, Frames} {
		synctest.Test(t, func(t *testing.T) {
			l := New(1 << 20)
			var honest atomic.Int32
			hold(l, address(1), 64<<10, &honest)
			for range 200 {
				var a *Account
				a = l.Open(Messages, address(2), func() { a.AddOther(kind, -smallBytes) })
				a.AddOther(kind, smallBytes)
				synctest.Wait()
			}
			if l.Total() > l.Limit() || honest.Load() != 0 {
				t.Errorf("%v: %d of %d bytes are in use, and %d other clients were evicted", kind, l.Total(), l.Limit(), honest.Load())
			}
		})
	}
}

func TestEvictedHeadersDoNotFailObjects(t *testing.T) {
	for kind, want := range map[Kind]bool{Headers: false, Bodies: true} {
		l := New(1 << 20)
		a := l.Open(kind, address(1), func() {})
		a.Add(2 << 20)
		if !a.Evicted() || l.ObjectsFull() != want {
			t.Errorf("%v: Evicted = %v, ObjectsFull = %v, want true, %v", kind, a.Evicted(), l.ObjectsFull(), want)
		}
		if a.Close(); l.Unevictable() != 0 {
			t.Errorf("%v: Unevictable = %d after Close, want 0", kind, l.Unevictable())
		}
		l.Close()
	}
}

func TestBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(10 << 20)
		large := l.Open(Bodies, address(1), func() { t.Error("evicted below the limit") })
		large.Add(1 << 20)
		wait := func() time.Duration {
			began := time.Now()
			large.Wait(t.Context())
			return time.Since(began)
		}
		if d := wait(); d != 0 {
			t.Errorf("waited %v with room", d)
		}
		l.Add(Objects, 8<<20)
		if d := wait(); d != maxWait {
			t.Errorf("waited %v without room, want %v", d, maxWait)
		}
		time.AfterFunc(maxWait/4, func() { l.Add(Objects, -(4 << 20)) })
		if d := wait(); d != maxWait/4 {
			t.Errorf("waited %v until there was room, want %v", d, maxWait/4)
		}
		l.Add(Objects, 4<<20)
		ctx, cancel := context.WithTimeout(t.Context(), maxWait/8)
		defer cancel()
		began := time.Now()
		large.Wait(ctx)
		if d := time.Since(began); d != maxWait/8 {
			t.Errorf("waited %v for a context that ended after %v", d, maxWait/8)
		}
		large.Close()
	})
}

func TestEvictionInterruptsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(10 << 20)
		large := l.Open(Bodies, address(1), func() {})
		large.Add(9 << 20)
		var waited time.Duration
		go func() {
			began := time.Now()
			large.Wait(t.Context())
			waited = time.Since(began)
			large.Close()
		}()
		time.Sleep(maxWait / 2)
		l.Add(Objects, 2<<20)
		synctest.Wait()
		if waited != maxWait/2 || l.Total() != 2<<20 {
			t.Errorf("waited %v, %d bytes are held, want %v and %d", waited, l.Total(), maxWait/2, 2<<20)
		}
	})
}

// Evicting one of several accounts that share memory frees nothing.
func TestEvictionDoesNotFreeSharedBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(10 << 20)
		var evictions atomic.Int32
		l.Add(Frames, 8<<20)
		for range 5 {
			l.Open(Messages, address(1), func() { evictions.Add(1) }).Share(8 << 20)
		}
		own := l.Open(Messages, address(2), func() { evictions.Add(1) })
		own.AddOther(Frames, 3<<20)
		synctest.Wait()
		if evictions.Load() == 0 || l.evicting.Load() != 0 {
			t.Errorf("evictions = %d, evicting = %d; want some and 0", evictions.Load(), l.evicting.Load())
		}
		own.AddOther(Frames, -3<<20)
		if l.Held(Frames) != 8<<20 || own.Held() != 0 {
			t.Errorf("Held(Frames) = %d, Held() = %d at the end, want %d and 0", l.Held(Frames), own.Held(), 8<<20)
		}
	})
}

func TestSharedBytesAreChargedOnce(t *testing.T) {
	l := New(10 << 20)
	l.Add(Frames, 1<<20)
	accounts := make([]*Account, 5)
	for i := range accounts {
		accounts[i] = l.Open(Frames, address(byte(i)), func() {})
		accounts[i].Share(1 << 20)
	}
	if got := l.Held(Frames); got != 1<<20 {
		t.Errorf("Held(Frames) = %d for one frame that five wait for, want %d", got, 1<<20)
	}
	if got := accounts[0].Held(); got != 1<<20 {
		t.Errorf("Held() = %d, want %d", got, 1<<20)
	}
	for _, a := range accounts {
		a.Close()
	}
	l.Add(Frames, -(1 << 20))
	if l.Total() != 0 || len(l.candidates) != 0 {
		t.Errorf("Total() = %d and %d accounts listed at the end, want 0", l.Total(), len(l.candidates))
	}
}

func TestConcurrentAccounting(t *testing.T) {
	l := New(1 << 20)
	var running sync.WaitGroup
	for i := range 16 {
		running.Go(func() {
			for round := range 500 {
				a := l.Open(Kinds()[round%int(numKinds)], address(byte(i%3)), func() {})
				a.Add(int64(round) * 100)
				a.Share(int64(round) * 50)
				a.Add(int64(-round) * 40)
				a.Close()
			}
		})
	}
	running.Wait()
	l.Close()
	if l.Total() != 0 || l.evicting.Load() != 0 || len(l.candidates) != 0 {
		t.Errorf("total %d, evicting %d, %d listed at the end, want 0", l.Total(), l.evicting.Load(), len(l.candidates))
	}
	for _, k := range Kinds() {
		if l.Held(k) != 0 {
			t.Errorf("%s: %d at the end, want 0", k, l.Held(k))
		}
	}
}

func BenchmarkAdd(b *testing.B) {
	l := New(1 << 30)
	b.RunParallel(func(pb *testing.PB) {
		a := l.Open(Headers, netip.Addr{}, func() {})
		for pb.Next() {
			a.Add(200)
			a.Add(-200)
		}
		a.Close()
	})
}
