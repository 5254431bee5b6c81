package record

import (
	"testing"
	"time"
)

// The second strike starts a quarantine. Each further strike doubles it, up to an hour.
func TestStrikes(t *testing.T) {
	now := time.UnixMilli(1_000_000_000)
	var p QuarantineState
	want := []time.Duration{
		0, 30 * time.Second, time.Minute, 2 * time.Minute, 4 * time.Minute, 8 * time.Minute, 16 * time.Minute,
		32 * time.Minute, time.Hour, time.Hour,
	}
	for i, want := range want {
		p = p.WithStrike(now)
		if got, quarantined := p.Remaining(now); quarantined != (want > 0) || quarantined && got != want {
			t.Fatalf("after strike %d: Remaining = %v, %v, want %v", i+1, got, quarantined, want)
		}
		now = now.Add(want)
		if got, quarantined := p.Remaining(now); quarantined {
			t.Fatalf("after strike %d and its quarantine: Remaining = %v", i+1, got)
		}
	}
	// Strikes expire strikeTTL after the quarantine ends, because the quarantine itself can last
	// longer than strikeTTL.
	if q := p.withoutExpired(now.Add(strikeTTL - time.Millisecond)); q != p {
		t.Errorf("before ten minutes have passed: %+v, want %+v", q, p)
	}
	if q := p.withoutExpired(now.Add(strikeTTL)); q != (QuarantineState{}) {
		t.Errorf("ten minutes later: %+v, want nothing", q)
	}
	earlier := now.Add(-24 * time.Hour)
	if got, quarantined := p.Remaining(earlier); quarantined || p.withoutExpired(earlier) != (QuarantineState{}) {
		t.Errorf("a day before it began: Remaining = %v, %v, want no quarantine and no strikes", got, quarantined)
	}
}

func TestStaleMarkBecomesStrike(t *testing.T) {
	now := time.UnixMilli(1_000_000_000)
	marked := QuarantineState{Class: "C", Name: "n", Marked: 3, Since: 5}
	if got, struck := marked.AfterTakeover(3, false, now); struck || got != (QuarantineState{}) {
		t.Errorf("AfterTakeover in the same epoch = %+v, %v, want zero", got, struck)
	}
	got, struck := marked.AfterTakeover(4, false, now)
	if want := (QuarantineState{Class: "C", Name: "n", Strikes: 1, LastStrike: now.UnixMilli()}); !struck || got != want {
		t.Errorf("AfterTakeover in the next epoch = %+v, %v, want %+v", got, struck, want)
	}
	if got, struck := got.AfterTakeover(5, false, now.Add(time.Minute)); struck || got.Strikes != 1 {
		t.Errorf("AfterTakeover without a mark = %+v, %v, want it unchanged", got, struck)
	}
	if got, _ := got.AfterTakeover(5, false, now.Add(strikeTTL)); got != (QuarantineState{}) {
		t.Errorf("AfterTakeover ten minutes later = %+v, want zero", got)
	}
	marked.Strikes, marked.LastStrike = 1, now.UnixMilli()
	if got, _ := marked.AfterTakeover(4, false, now.Add(strikeTTL)); got.Strikes != 1 {
		t.Errorf("a strike after one that lapsed: %d strikes, want 1", got.Strikes)
	}
}
