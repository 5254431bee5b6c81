package wire

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

func testStream(n byte) StreamID { return StreamID{Gateway: uint64(n), Object: actor.ID{n}} }

func TestFairQueuePreservesOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	q := newFairQueue(1<<30, membudget.New(1<<30))
	var wire bytes.Buffer
	sent, got := make(map[StreamID][]string), make(map[StreamID][]string)
	for i := range 300 {
		id := testStream(byte(random.IntN(5)))
		message := fmt.Sprint(i, " ", strings.Repeat("x", random.IntN(3*chunkBytes)))
		sent[id] = append(sent[id], message)
		if q.push(id, []byte(message)) > 0 {
			t.Fatal("the queue is full")
		}
		if random.IntN(10) == 0 {
			wire.Write(q.dequeue(nil))
		}
	}
	for !q.Empty() {
		wire.Write(q.dequeue(nil))
	}
	parts := newReassembler(membudget.New(1 << 30))
	for wire.Len() > 0 {
		id, message, err := parts.next(&wire)
		if err != nil {
			t.Fatal(err)
		}
		if message != nil {
			got[id] = append(got[id], string(message))
		}
	}
	for id := range sent {
		if !slices.Equal(got[id], sent[id]) {
			t.Errorf("stream %d came out as %d messages, want the %d that went in, in order", id.Gateway, len(got[id]), len(sent[id]))
		}
	}
	if q.bytes != 0 || parts.bytes != 0 {
		t.Errorf("%d bytes are still counted in the queue, %d in parts", q.bytes, parts.bytes)
	}
}

// One object's large message does not delay another object's small message.
func TestFairQueueInterleavesStreams(t *testing.T) {
	q := newFairQueue(64<<20, membudget.New(1<<30))
	q.push(testStream(1), make([]byte, 32<<20))
	q.dequeue(nil)
	q.push(testStream(2), []byte("small"))
	if buf := q.dequeue(nil); !bytes.Contains(buf, []byte("small")) {
		t.Errorf("the small message is not among the next %d bytes", len(buf))
	}
}

// At the limit the largest stream is reset, and the others lose nothing.
func TestFairQueueLimit(t *testing.T) {
	l := membudget.New(1 << 30)
	q := newFairQueue(300_000, l)
	if cut := q.push(testStream(1), make([]byte, 400_000)); cut > 0 {
		t.Error("a message that is alone does not pass")
	}
	var wire bytes.Buffer
	wire.Write(q.dequeue(nil)) // partially sent
	cut := 0
	for range 100 {
		cut += q.push(testStream(2), make([]byte, 10))
		cut += q.push(testStream(3), make([]byte, 10_000))
	}
	if held := l.Held(membudget.Links); cut == 0 || held > 600_000 {
		t.Errorf("%d streams were cut, and %d bytes are held", cut, held)
	}
	for !q.Empty() {
		wire.Write(q.dequeue(nil))
	}
	parts, got := newReassembler(l), make(map[StreamID][][]byte)
	for wire.Len() > 0 {
		id, message, err := parts.next(&wire)
		if err != nil {
			t.Fatal(err)
		}
		if message != nil {
			got[id] = append(got[id], message)
		}
	}
	if len(got[testStream(1)]) != 1 || len(got[testStream(2)]) != 100 {
		t.Errorf("%d and %d messages of the others came, want 1 and 100", len(got[testStream(1)]), len(got[testStream(2)]))
	}
	if !slices.ContainsFunc(got[testStream(3)], func(m []byte) bool { return string(m) == string([]byte{KindMoved}) }) {
		t.Errorf("the gateway of the cut stream got %d messages, and not that it has to attach again", len(got[testStream(3)]))
	}
	if l.Held(membudget.Links) != 0 {
		t.Errorf("%d bytes are counted for an empty queue", l.Held(membudget.Links))
	}
}
