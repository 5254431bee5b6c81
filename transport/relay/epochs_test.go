package relay

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// After a loss, only new sockets may deliver messages until the gateway reattaches.
func TestEpochAfterLoss(t *testing.T) {
	all := newEpochTable()
	id := wire.StreamID{Gateway: 2, Object: actor.ID{1}}
	old, young := record.NewSocketID(2, 1), record.NewSocketID(2, 2)
	comes := func(socket actor.SocketID) inboundMessage {
		return inboundMessage{id: id, socket: socket, epoch: all.epoch(id)}
	}
	check := func(when string, a inboundMessage, resend bool) {
		t.Helper()
		if got := all.arrive(&a); got != resend {
			t.Errorf("%s: awaited = %t, want %t", when, got, resend)
		}
	}
	check("an unknown stream", comes(old), true)
	all.opened(id, old)
	check("a socket that was opened here", comes(old), false)
	lost := comes(old)
	if !all.interrupt(lost) || all.interrupt(lost) {
		t.Error("a loss interrupts its stream not at all, or twice")
	}
	if !all.stale(lost) || all.current(lost) {
		t.Error("messages in flight at a loss still count")
	}
	check("after a loss", comes(old), true)
	all.opened(id, young)
	check("a socket that was opened after the loss", comes(young), false)
	all.attached(id, []actor.SocketID{old, young})
	again := comes(old)
	check("attached", again, false)
	if all.stale(again) {
		t.Error("resent messages do not count")
	}
	all.mute(id, old)
	if !all.stale(again) || all.stale(comes(young)) {
		t.Error("a closing socket's messages are delivered, or an open socket's are not")
	}
}

// A stream is known as long as it has a socket and this node owns its object.
func TestInboundStreamLifetime(t *testing.T) {
	all := newEpochTable()
	id, other := wire.StreamID{Gateway: 2, Object: actor.ID{1}}, wire.StreamID{Gateway: 3, Object: actor.ID{1}}
	socket := record.NewSocketID(2, 1)
	for name, f := range map[string]record.Frame{
		"the object closed it":       {Kind: record.FrameClose, Number: 7, Socket: socket},
		"the object knows the end":   {Kind: record.FrameGone, Socket: socket},
		"the object did not know it": {Kind: record.FrameAttached, Except: []actor.SocketID{socket}},
	} {
		all.observe(id, record.Frame{Kind: record.FrameOpen, Socket: socket})
		all.observe(id, record.Frame{Kind: record.FrameClose, Socket: socket}) // an unnumbered close keeps the socket
		if len(all.streams) != 1 {
			t.Errorf("%s: %d streams are known before, want 1", name, len(all.streams))
		}
		if all.observe(id, f); len(all.streams) != 0 {
			t.Errorf("%s: the stream is still known", name)
		}
	}
	all.opened(id, socket)
	all.opened(other, socket)
	ended := all.disowned(2, func(actor.ID) bool { return true })
	if len(ended) != 1 || ended[0] != id || len(all.streams) != 1 {
		t.Errorf("streams %v were disowned, want that of gateway 2", ended)
	}
}
