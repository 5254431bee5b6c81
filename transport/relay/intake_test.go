package relay

import (
	"context"
	"log/slog"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// busyHost rejects the first message and queues the rest.
type busyHost struct {
	Host

	refused bool
	waiting []record.Arrival
}

func (*busyHost) AddGateway(uint64, record.Gateway) {}

func (*busyHost) CloseSocket(record.Closing) error { return nil }

func (h *busyHost) Take(_ context.Context, a record.Arrival) error {
	if !h.refused {
		h.refused = true
		return actor.ErrOverloaded
	}
	h.waiting = append(h.waiting, a)
	return nil
}

// Messages queued behind a rejected one have no effect, even after the socket has closed.
func TestNoDeliveryAfterRejectedMessage(t *testing.T) {
	host := &busyHost{}
	rl, err := New(Config{}, host, nil, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer rl.Close(t.Context())
	in := newReceiver(rl, nil, func(wire.StreamID) {}, func(wire.StreamID, record.Frame) {})
	id, socket := wire.StreamID{Gateway: 2}, record.NewSocketID(2, 1)
	in.observe(id, record.Frame{Kind: record.FrameOpen, Socket: socket})
	in.message(id, socket, 1, actor.Message{})
	in.message(id, socket, 2, actor.Message{})
	in.closed(id, socket, wire.Closing{})
	if len(host.waiting) != 1 || !host.waiting[0].Stale() {
		t.Errorf("the second of %d messages takes effect without the first", 1+len(host.waiting))
	}
}

// Resending the message would restart the object in an endless loop.
func TestFailedActivationClosesSockets(t *testing.T) {
	rl, err := New(Config{}, &busyHost{}, nil, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer rl.Close(t.Context())
	for _, cause := range []error{&actor.FaultError{}, actor.ErrAborted} {
		var reply record.Frame
		in := newReceiver(rl, nil, func(wire.StreamID) {}, func(_ wire.StreamID, f record.Frame) { reply = f })
		in.lost(inboundMessage{}, cause)
		if reply.Kind != record.FrameClose || reply.Code != 1011 {
			t.Errorf("after %q the gateway gets %+v, want a close with 1011", cause, reply)
		}
	}
}
