package relay

import (
	"context"
	"errors"
	"sync"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// receiver passes one node's messages to the local runtime without blocking. Messages for an object
// whose mailbox is full wait in a backlog.
type intake struct {
	relay  *Relay
	moved  func(id wire.StreamID)                 // tells the gateway to reattach
	answer func(id wire.StreamID, f record.Frame) // sends a frame to the gateway
	now    context.Context                        // already canceled, for non-blocking calls
	guests *guests                                // nil for local gateways, which count their own messages

	mu       sync.Mutex // guards the following fields
	streams  streams
	backlogs backlogs
}

// inboundMessage is a message or a close from a gateway.
type arrival struct {
	id     wire.StreamID
	socket actor.SocketID
	number uint64
	m      actor.Message
	epoch  epoch
	closed *wire.Closing
}

func newIntake(rl *Relay, g *guests, moved func(id wire.StreamID), answer func(id wire.StreamID, f record.Frame)) *intake {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	in := &intake{
		relay: rl, moved: moved, answer: answer, now: now, guests: g,
		streams: newStreams(), backlogs: newBacklogs(rl.cfg.BacklogBytes, g),
	}
	if g != nil {
		g.end = in.giveWay
	}
	return in
}

func (in *intake) message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message) {
	in.mu.Lock()
	a := arrival{id: id, socket: socket, number: number, m: m, epoch: in.streams.epoch(id)}
	if in.streams.awaited(a) {
		in.mu.Unlock()
		in.unknown(a)
		return
	}
	behind := in.backlogs.has(id.Object)
	full := behind && in.backlogs.full(len(m.Data))
	if behind && !full {
		in.backlogs.keep(a)
	}
	in.mu.Unlock()
	switch {
	case full:
		in.lost(a, actor.ErrOverloaded)
	case !behind:
		err := in.offer(in.now, a)
		if errors.Is(err, actor.ErrMailboxFull) {
			in.keep(a)
		} else if err != nil {
			in.lost(a, err)
		}
	}
}

// closed handles a socket's close, in order with its messages.
func (in *intake) closed(id wire.StreamID, socket actor.SocketID, c wire.Closing) {
	in.mu.Lock()
	a := arrival{id: id, socket: socket, closed: &c, epoch: in.streams.epoch(id)}
	behind, awaited := in.backlogs.has(id.Object), in.streams.awaited(a)
	if behind && !awaited {
		in.backlogs.keep(a)
	}
	in.mu.Unlock()
	if awaited {
		in.unknown(a)
	} else if !behind {
		in.close(a)
	}
}

// requestAttach tells the gateway to reattach if the stream is unknown here. It also does so for
// the close of an unknown socket, whose handshake may have failed.
func (in *intake) unknown(a arrival) {
	if a.epoch.number == 0 || a.closed != nil && !a.epoch.told {
		in.moved(a.id)
	}
}

func (in *intake) passed(id wire.StreamID, f record.Frame) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.streams.passed(id, f)
}

func (in *intake) disowned(gateway uint64, of func(actor.ID) bool) (ended []wire.StreamID) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.streams.disowned(gateway, of)
}

func (in *intake) attach(id wire.StreamID, a wire.Attach) {
	in.mu.Lock()
	in.streams.attached(id, a.Sockets)
	in.mu.Unlock()
	if err := in.relay.host.Attach(id.Object, id.Gateway, a.Sockets, a.Last); err != nil {
		in.mu.Lock()
		in.streams.ended(id, a.Sockets...)
		in.mu.Unlock()
		in.moved(id)
	}
}

// submit passes a message to the runtime.
func (in *intake) offer(ctx context.Context, a arrival) error {
	return in.relay.host.Take(ctx, record.Arrival{
		Object: a.id.Object, Socket: a.socket, Number: a.number, Message: a.m,
		Stale: func() bool { return in.stale(a) },
		Lost:  func(err error) { in.lost(a, err) },
		Hold:  func(bytes int64) { in.guests.hold(a.id, a.socket, bytes) },
	})
}

func (in *intake) stale(a arrival) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.streams.stale(a)
}

// submitClose passes a close to the runtime.
func (in *intake) close(a arrival) {
	err := in.relay.host.CloseSocket(record.Closing{
		Object: a.id.Object, Socket: a.socket, Info: a.closed.Info, Cause: a.closed.Cause,
		Stale: func() bool {
			in.mu.Lock()
			defer in.mu.Unlock()
			return !in.streams.current(a)
		},
		Lost: func(error) { in.interrupt(a) },
	})
	if err != nil {
		in.interrupt(a)
	}
}

// enqueue adds a message to its object's backlog.
func (in *intake) keep(a arrival) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if first := in.backlogs.keep(a); first {
		in.relay.tasks.spawn(func() { in.work(a.id.Object) })
	}
}

// drainBacklog submits an object's backlog as its mailbox frees up.
func (in *intake) work(object actor.ID) {
	ctx := in.relay.tasks.ctx
	for {
		in.mu.Lock()
		if ctx.Err() != nil {
			in.backlogs.drop(object)
			in.mu.Unlock()
			return
		}
		a, ok := in.backlogs.next(object)
		in.mu.Unlock()
		if !ok {
			return
		}
		if a.closed != nil {
			in.close(a)
		} else if !in.stale(a) {
			if err := in.offer(ctx, a); err != nil {
				in.lost(a, err)
			}
		}
		in.guests.hold(a.id, a.socket, -int64(len(a.m.Data))) // the runtime has counted it by now
	}
}

// lost handles a message that may not have taken effect. Normally the gateway resends it. If a
// retry would not help, the socket is closed.
func (in *intake) lost(a arrival, err error) {
	in.relay.log.Debug("socket message lost", "object", a.id.Object.String(), "socket", a.socket.String(), "number", a.number, "error", err)
	f := record.Frame{Kind: record.FrameClose, Socket: a.socket}
	fault, broken := errors.AsType[*actor.FaultError](err)
	switch {
	case errors.Is(err, actor.ErrOverloaded), errors.Is(err, actor.ErrStorageFull):
		f.Code, f.Reason = websocket.CloseTryAgainLater, "try again later"
	case errors.Is(err, actor.ErrUnknownClass):
		f.Code, f.Reason = websocket.CloseServiceRestart, "the object does not know this socket"
	case broken:
		f.Code, f.Reason = websocket.CloseInternalServerErr, "the object failed, fault "+fault.ID
	case errors.Is(err, actor.ErrAborted): // while it started: a message that had begun is over, not lost
		f.Code, f.Reason = websocket.CloseInternalServerErr, "the object failed to start"
	default:
		in.interrupt(a)
		return
	}
	in.mu.Lock()
	in.streams.deafen(a.id, a.socket)
	in.mu.Unlock()
	in.answer(a.id, f)
}

// interrupt tells the gateway to reattach, unless the epoch has changed since a arrived.
func (in *intake) interrupt(a arrival) {
	in.mu.Lock()
	interrupted := in.streams.interrupt(a)
	in.mu.Unlock()
	if interrupted {
		in.moved(a.id)
	}
}

// evict closes a peer's socket when the memory budget selects it.
func (in *intake) giveWay(id wire.StreamID, socket actor.SocketID) {
	in.lost(arrival{id: id, socket: socket}, actor.ErrOverloaded)
	in.mu.Lock()
	defer in.mu.Unlock()
	now, open := in.streams.hearing(id, socket)
	in.backlogs.empty(id.Object, func(a arrival) bool {
		// Keep resent messages: the gateway may have reattached before it saw the close.
		return a.socket == socket && (!open || now.deaf || !in.streams.current(a))
	})
}

func (in *intake) known() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.streams.of)
}
