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
type receiver struct {
	relay    *Relay
	moved    func(id wire.StreamID)                 // tells the gateway to reattach
	reply    func(id wire.StreamID, f record.Frame) // sends a frame to the gateway
	noWait   context.Context                        // already canceled, for non-blocking calls
	accounts *remoteAccounts                        // nil for local gateways, which count their own messages

	mu       sync.Mutex // guards the following fields
	epochs   epochTable
	backlogs backlogs
}

// inboundMessage is a message or a close from a gateway.
type inboundMessage struct {
	id     wire.StreamID
	socket actor.SocketID
	number uint64
	m      actor.Message
	epoch  epoch
	closed *wire.Closing
}

func newReceiver(rl *Relay, g *remoteAccounts, moved func(id wire.StreamID), reply func(id wire.StreamID, f record.Frame)) *receiver {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	in := &receiver{
		relay: rl, moved: moved, reply: reply, noWait: now, accounts: g,
		epochs: newEpochTable(), backlogs: newBacklogs(rl.cfg.BacklogBytes, g),
	}
	if g != nil {
		g.evict = in.evict
	}
	return in
}

func (in *receiver) message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message) {
	in.mu.Lock()
	a := inboundMessage{id: id, socket: socket, number: number, m: m, epoch: in.epochs.epoch(id)}
	if in.epochs.needsResend(a) {
		in.mu.Unlock()
		in.requestAttach(a)
		return
	}
	behind := in.backlogs.has(id.Object)
	full := behind && in.backlogs.full(len(m.Data))
	if behind && !full {
		in.backlogs.push(a)
	}
	in.mu.Unlock()
	switch {
	case full:
		in.lost(a, actor.ErrOverloaded)
	case !behind:
		err := in.submit(in.noWait, a)
		if errors.Is(err, actor.ErrMailboxFull) {
			in.enqueue(a)
		} else if err != nil {
			in.lost(a, err)
		}
	}
}

// closed handles a socket's close, in order with its messages.
func (in *receiver) closed(id wire.StreamID, socket actor.SocketID, c wire.Closing) {
	in.mu.Lock()
	a := inboundMessage{id: id, socket: socket, closed: &c, epoch: in.epochs.epoch(id)}
	behind, resend := in.backlogs.has(id.Object), in.epochs.needsResend(a)
	if behind && !resend {
		in.backlogs.push(a)
	}
	in.mu.Unlock()
	if resend {
		in.requestAttach(a)
	} else if !behind {
		in.submitClose(a)
	}
}

// requestAttach tells the gateway to reattach if the stream is unknown here. It also does so for
// the close of an unknown socket, whose handshake may have failed.
func (in *receiver) requestAttach(a inboundMessage) {
	if a.epoch.number == 0 || a.closed != nil && !a.epoch.notified {
		in.moved(a.id)
	}
}

func (in *receiver) observe(id wire.StreamID, f record.Frame) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.epochs.observe(id, f)
}

func (in *receiver) disowned(gateway uint64, of func(actor.ID) bool) (ended []wire.StreamID) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.epochs.disowned(gateway, of)
}

func (in *receiver) attach(id wire.StreamID, a wire.Attach) {
	in.mu.Lock()
	in.epochs.attached(id, a.Sockets)
	in.mu.Unlock()
	if err := in.relay.host.Attach(id.Object, id.Gateway, a.Sockets, a.Last); err != nil {
		in.mu.Lock()
		in.epochs.remove(id, a.Sockets...)
		in.mu.Unlock()
		in.moved(id)
	}
}

// submit passes a message to the runtime.
func (in *receiver) submit(ctx context.Context, a inboundMessage) error {
	return in.relay.host.Take(ctx, record.Arrival{
		Object: a.id.Object, Socket: a.socket, Number: a.number, Message: a.m,
		Stale: func() bool { return in.stale(a) },
		Lost:  func(err error) { in.lost(a, err) },
		Hold:  func(bytes int64) { in.accounts.add(a.id, a.socket, bytes) },
	})
}

func (in *receiver) stale(a inboundMessage) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.epochs.stale(a)
}

// submitClose passes a close to the runtime.
func (in *receiver) submitClose(a inboundMessage) {
	err := in.relay.host.CloseSocket(record.Closing{
		Object: a.id.Object, Socket: a.socket, Info: a.closed.Info, Cause: a.closed.Cause,
		Stale: func() bool {
			in.mu.Lock()
			defer in.mu.Unlock()
			return !in.epochs.current(a)
		},
		Lost: func(error) { in.interrupt(a) },
	})
	if err != nil {
		in.interrupt(a)
	}
}

// enqueue adds a message to its object's backlog.
func (in *receiver) enqueue(a inboundMessage) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if first := in.backlogs.push(a); first {
		in.relay.tasks.spawn(func() { in.drainBacklog(a.id.Object) })
	}
}

// drainBacklog submits an object's backlog as its mailbox frees up.
func (in *receiver) drainBacklog(object actor.ID) {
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
			in.submitClose(a)
		} else if !in.stale(a) {
			if err := in.submit(ctx, a); err != nil {
				in.lost(a, err)
			}
		}
		in.accounts.add(a.id, a.socket, -int64(len(a.m.Data))) // the runtime has counted it by now
	}
}

// lost handles a message that may not have taken effect. Normally the gateway resends it. If a
// retry would not help, the socket is closed.
func (in *receiver) lost(a inboundMessage, err error) {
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
	in.epochs.mute(a.id, a.socket)
	in.mu.Unlock()
	in.reply(a.id, f)
}

// interrupt tells the gateway to reattach, unless the epoch has changed since a arrived.
func (in *receiver) interrupt(a inboundMessage) {
	in.mu.Lock()
	interrupted := in.epochs.interrupt(a)
	in.mu.Unlock()
	if interrupted {
		in.moved(a.id)
	}
}

// evict closes a peer's socket when the memory budget selects it.
func (in *receiver) evict(id wire.StreamID, socket actor.SocketID) {
	in.lost(inboundMessage{id: id, socket: socket}, actor.ErrOverloaded)
	in.mu.Lock()
	defer in.mu.Unlock()
	now, open := in.epochs.socket(id, socket)
	in.backlogs.discardData(id.Object, func(a inboundMessage) bool {
		// Keep resent messages: the gateway may have reattached before it saw the close.
		return a.socket == socket && (!open || now.muted || !in.epochs.current(a))
	})
}

func (in *receiver) streamCount() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.epochs.streams)
}
