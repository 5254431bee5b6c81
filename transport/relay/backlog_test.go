package relay

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// A backlog preserves order, and counts bytes until they are submitted or dropped.
func TestBacklogs(t *testing.T) {
	l := membudget.New(membudget.DefaultLimit)
	b := newBacklogs(100, newRemoteAccounts(l))
	id, socket := wire.StreamID{Gateway: 2, Object: actor.ID{1}}, record.NewSocketID(2, 1)
	for number := range uint64(3) {
		first := b.push(inboundMessage{id: id, socket: socket, number: number, m: actor.Message{Data: make([]byte, 30)}})
		if first != (number == 0) {
			t.Errorf("message %d is the first: %t", number, first)
		}
	}
	if !b.full(11) || b.full(10) || l.Held(membudget.Links) != 90 {
		t.Errorf("with 90 bytes of 100: full(11) = %t, full(10) = %t, counted %d", b.full(11), b.full(10), l.Held(membudget.Links))
	}
	b.discardData(id.Object, func(a inboundMessage) bool { return a.number == 1 })
	for number := range uint64(3) {
		a, ok := b.next(id.Object)
		if !ok || a.number != number || (len(a.m.Data) == 0) != (number == 1) {
			t.Errorf("next = message %d with %d bytes, %t, want %d", a.number, len(a.m.Data), ok, number)
		}
		b.accounts.add(a.id, a.socket, -int64(len(a.m.Data)))
	}
	if !b.has(id.Object) {
		t.Error("what comes may pass the message that is being handed over")
	}
	if _, ok := b.next(id.Object); ok || b.has(id.Object) {
		t.Error("the backlog does not end")
	}
	b.push(inboundMessage{id: id, socket: socket, m: actor.Message{Data: make([]byte, 30)}})
	b.drop(id.Object)
	if b.bytes != 0 || l.Held(membudget.Links) != 0 || b.has(id.Object) {
		t.Errorf("%d bytes are left, %d in the ledger", b.bytes, l.Held(membudget.Links))
	}
}
