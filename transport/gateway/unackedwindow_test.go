package gateway

import (
	"math/rand/v2"
	"testing"
)

// TestWindow checks unackedWindow against a simple list of unacknowledged messages.
func TestWindow(t *testing.T) {
	const messages, bytes = 5, 100
	rng := rand.New(rand.NewPCG(1, 2))
	var w unackedWindow
	outstanding := map[uint64]int{}
	next, acked := uint64(1), uint64(0)
	for range 20000 {
		size := rng.IntN(130)
		sum := 0
		for _, n := range outstanding {
			sum += n
		}
		wantFull := len(outstanding) == messages || (len(outstanding) > 0 && sum+size > bytes)
		if got := w.full(size, messages, bytes); got != wantFull {
			t.Fatalf("full(%d) with %v = %v, want %v", size, outstanding, got, wantFull)
		}
		if !wantFull {
			w.add(next, size)
			outstanding[next] = size
			next++
		}
		if number := acked + uint64(rng.IntN(4)); rng.IntN(2) == 0 {
			w.ack(number)
			if number < next && number > acked {
				for n := acked + 1; n <= number; n++ {
					delete(outstanding, n)
				}
				acked = number
			}
		}
	}
	w.ack(next - 1)
	if w.bytes != 0 || w.messages != nil {
		t.Errorf("window after the last ack = %+v, want nothing kept", w)
	}
	w.add(next, 1)
	if freed, _ := w.ack(next + 7); freed != 0 {
		t.Errorf("an ack from the future freed %d bytes, want 0", freed)
	}
}

// A skipped message must not be acknowledged before its predecessors, because acks are cumulative.
func TestWindowSkip(t *testing.T) {
	var w unackedWindow
	w.add(5, 1)
	w.add(8, 1)
	if w.skip(9) {
		t.Error("skip(9) = true, although 5 and 8 are unacknowledged")
	}
	if _, through := w.ack(5); through != 5 {
		t.Errorf("ack(5) acknowledges %d, want 5", through)
	}
	if _, through := w.ack(8); through != 9 {
		t.Errorf("ack(8) acknowledges %d, want 9", through)
	}
	if !w.skip(10) {
		t.Error("skip(10) = false on an empty window")
	}
}
