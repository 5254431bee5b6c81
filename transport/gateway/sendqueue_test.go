package gateway

import (
	"net/netip"
	"testing"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// Pongs and pings are written first and the Close frame last. All bytes are released afterwards.
func TestSendQueueOrder(t *testing.T) {
	l := membudget.New(membudget.DefaultLimit)
	account := l.Open(membudget.Messages, netip.Addr{}, func() {})
	defer account.Close()
	o := sendQueue{account: account, ping: true, pong: []byte("pong"), last: []byte("close")}
	for _, text := range []string{"a", "b", "c"} {
		o.push(frame{bytes: []byte(text)})
	}
	if !o.exceeds(2, 3) || !o.exceeds(3, 2) || o.exceeds(3, 3) {
		t.Errorf("3 frames of 1 byte: exceeds = %t, %t, %t, want true, true, false", o.exceeds(2, 3), o.exceeds(3, 2), o.exceeds(3, 3))
	}
	var room [4]frame
	var got []string
	for batch := room[:0]; ; {
		next, _, last := o.next(batch[:0])
		for _, f := range next {
			got = append(got, string(f.bytes))
		}
		o.release(next)
		batch = next
		if last {
			break
		}
	}
	want := []string{"pong", string(encodeFrame(9, nil)), "a", "b", "c", "close"}
	if len(got) != len(want) {
		t.Fatalf("left %q, want %q", got, want)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("left %q, want %q", got, want)
		}
	}
	if held := l.Total(); held != 0 || o.bytes != 0 {
		t.Errorf("the memory budget has %d bytes and the queue %d when all have left, want none", held, o.bytes)
	}
}

func TestSendQueueKeepsOrderAndFreesItsMemory(t *testing.T) {
	q := sendQueue{account: membudget.New(membudget.DefaultLimit).Open(membudget.Messages, netip.Addr{}, func() {})}
	var pushed, written byte
	for _, step := range []struct{ push, write int }{{1, 1}, {2, 1}, {1, 2}, {5, 2}, {1, 4}, {2, 2}} {
		for range step.push {
			pushed++
			q.push(frame{bytes: []byte{pushed}})
		}
		batch, _, _ := q.next(make([]frame, 0, step.write+1))
		for _, f := range batch {
			if written++; f.bytes[0] != written {
				t.Fatalf("frame %d left the queue in place of frame %d", f.bytes[0], written)
			}
		}
		q.release(batch)
	}
	if written != pushed || q.frames != nil {
		t.Errorf("%d of %d frames were written, and the queue keeps room for %d", written, pushed, cap(q.frames))
	}
}

func TestLiveness(t *testing.T) {
	var p clientLiveness
	expect := func(want livenessResult, when string) {
		t.Helper()
		if got := p.check(); got != want {
			t.Errorf("%s: liveness = %d, want %d", when, got, want)
		}
	}
	expect(alive, "at first")
	expect(silent, "without a response to the ping")
	p.touch()
	expect(alive, "after a response")
	p.pause()
	p.resume()
	expect(alive, "after the object was awaited")
	p.touch()
	p.messageProgressed()
	expect(alive, "with a message that has begun")
	p.touch()
	expect(stalled, "with one that has not grown")
	p.messageProgressed()
	p.touch()
	expect(alive, "with one that has")
	p.messageDone()
	p.touch()
	expect(alive, "after its end")
}
