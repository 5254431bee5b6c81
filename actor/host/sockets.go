package host

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Sockets is what those who hold the clients' ends of sockets tell a host, and ask of it:
// the gateways of this node, and those of others on their behalf.
type Sockets struct {
	// Fixed.
	host     *Host
	gateways *gateways
	untold   *untoldCloses
	loop     *loopGateway
}

// AddGateway makes the sockets of a gateway reachable under its start number, in
// place of the gateway that had that number. Sockets of a gateway that is not known and is
// over are lost: their objects are told before their next event.
func (s *Sockets) AddGateway(start uint64, gateway record.Gateway) { s.gateways.add(start, gateway) }

// RemoveGateway ends that, unless another gateway has that number by now. The
// sockets stay open until the network says that the gateway is over.
func (s *Sockets) RemoveGateway(start uint64, gateway record.Gateway) {
	s.gateways.remove(start, gateway)
}

// Loop returns the gateway that holds the sockets which objects of this node have
// dialled, for the part of a node that brings it frames from others.
func (s *Sockets) Loop() (start uint64, gateway record.Gateway) { return s.loop.start, s.loop }

// Attach connects a gateway to an object of which it holds sockets: after the
// object got a new owner, or the way to it broke. It does not block. Once it is
// proven that this node owns the object the gateway gets FrameAttached, which
// names those of the sockets that the object does not have, then the kept frames
// after number last, and then whatever the object makes. Without a proof it gets
// nothing. The error means that this node does not own the object.
func (s *Sockets) Attach(object actor.ID, gateway uint64, sockets []actor.SocketID, last uint64) error {
	h := s.host
	ownership, err := h.committer.Ownership(object)
	if err != nil {
		return err
	}
	target, err := h.target(object)
	if errors.Is(err, actor.ErrUnknownClass) { // an object without a record has no socket
		h.committer.Prove(object, ownership, func(err error) {
			if err == nil {
				s.gateways.deliver(gateway, object, record.Frame{Kind: record.FrameAttached, Except: sockets})
			}
		})
		return nil
	}
	if err != nil {
		return err
	}
	for {
		act, _, err := h.activation(target, nil)
		if err != nil {
			return err
		}
		if (attachment{act: act, gateway: gateway, sockets: sockets, last: last}).request() {
			return nil
		}
	}
}

// Acknowledge tells that a gateway has put the object's kept frames up to that
// number into its sockets' queues. It does not block.
func (s *Sockets) Acknowledge(object actor.ID, gateway, number uint64) {
	act := s.host.activations.get(object)
	if act == nil {
		return // it left memory; a later acknowledgement says the same
	}
	act.mu.Lock()
	defer act.mu.Unlock()
	act.writes.Frames.Acknowledge(gateway, number)
}

// Take is Message for a gateway that sends again what was lost.
func (s *Sockets) Take(ctx context.Context, a record.InboundMessage) error {
	h := s.host
	if h.work.isClosing() {
		return actor.ErrClosing
	}
	hold := a.Hold
	if hold == nil && a.Socket.Gateway() == s.loop.start { // the gateways of clients count theirs
		hold = func(n int64) { h.ledger.Add(membudget.Objects, n) }
	}
	ev := newEvent(events.Message, a.Lost)
	ev.size, ev.hold, ev.source = int64(len(a.Message.Data)), hold, source{conn: a.Socket, number: a.Number}
	ev.body = func(ctx context.Context, ev *event) {
		if h.shards.awaitHandover(ctx, ev) != nil {
			return // the gateway redelivers the message
		}
		if a.Stale != nil && a.Stale() {
			ev.act.mu.Lock()
			ev.source.acked = true // it is not acknowledged
			ev.act.mu.Unlock()
			return
		}
		handleMessage(ctx, ev, a.Message)
	}
	for {
		full, err := h.deliverStored(a.Object, ev)
		if !errors.Is(err, actor.ErrMailboxFull) {
			return err
		}
		select {
		case <-full:
		case <-ctx.Done():
			return err
		case <-h.work.closing:
			return actor.ErrClosing
		}
	}
}

// CloseSocket is SocketClosed for a gateway that tells again what was lost. An
// error means that the close was not taken.
func (s *Sockets) CloseSocket(c record.InboundClose) error {
	ev := s.closeEvent(c.Object, c.Socket, c.Info, c.Cause)
	tell := ev.body
	ev.body = func(ctx context.Context, ev *event) {
		if s.host.shards.awaitHandover(ctx, ev) != nil {
			return // the gateway redelivers the close
		}
		if c.Stale != nil && c.Stale() {
			ev.act.mu.Lock()
			ev.source.acked = true // it is not reported as ended
			ev.act.mu.Unlock()
			return
		}
		tell(ctx, ev)
	}
	ev.caller.fail = c.Lost
	_, err := s.host.deliverStored(c.Object, ev)
	if errors.Is(err, actor.ErrUnknownClass) { // an object without a record has no socket
		s.gateways.deliver(c.Socket.Gateway(), c.Object, record.Frame{Kind: record.FrameGone, Socket: c.Socket})
		return nil
	}
	return err
}

// Message hands over message number n of a socket: 1, 2, 3 ... without a gap.
// It does not wait for the event; that the message took effect is told by a
// FrameAck. While the object has too much to do it waits; ctx ends that wait. An
// error means that the message was not taken.
func (h *Host) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, message actor.Message) error {
	return h.sockets.Take(ctx, record.InboundMessage{
		Object: object, Socket: socket, Number: number, Message: message,
		Lost: func(err error) { h.sockets.breakOff(object, socket, err) },
	})
}

// SocketClosed tells the object, once and after the socket's last message, that
// the client's side is gone. cause is a protocol error, or nil. When the object
// knows it durably the gateway gets FrameGone.
func (h *Host) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	c := record.InboundClose{Object: object, Socket: socket, Info: info, Cause: cause}
	c.Lost = func(error) { h.sockets.notTold(object, socket, info) }
	if err := h.sockets.CloseSocket(c); err != nil {
		c.Lost(err)
	}
}

// breakOff closes the client's side of a socket whose message got lost with
// its activation: a client must not go on in the belief that it was heard.
func (s *Sockets) breakOff(object actor.ID, socket actor.SocketID, cause error) {
	info := actor.CloseInfo{Code: closeInternal, Reason: "the fate of a message is unknown"}
	if isRefusal(cause) {
		info = actor.CloseInfo{Code: closeTryLater, Reason: "a message could not be taken, try again"}
	}
	// The next activation finds the socket gone, so that no later message of it takes
	// effect; the lost one's activation is not settled before this.
	s.notTold(object, socket, info)
	s.gateways.deliver(socket.Gateway(), object, record.Frame{Kind: record.FrameClose, Socket: socket, Code: info.Code, Reason: info.Reason})
	s.host.SocketClosed(object, socket, info, nil)
}

// cut closes both sides of connections whose gateway is too far behind.
func (s *Sockets) cut(object actor.ID, conns []actor.SocketID) {
	info := actor.CloseInfo{Code: closeTryLater, Reason: "the gateway is too far behind"}
	for _, id := range conns {
		s.gateways.deliver(id.Gateway(), object, record.Frame{Kind: record.FrameClose, Socket: id, Code: info.Code, Reason: info.Reason})
		s.host.SocketClosed(object, record.Detached(id), info, nil)
	}
}

// notTold remembers a socket whose close could not be told to its object.
func (s *Sockets) notTold(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	s.untold.add(object, socket, info, func() bool {
		_, err := s.host.committer.Ownership(object)
		return err == nil
	})
}

func (s *Sockets) closeEvent(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) *event {
	ev := newEvent(events.Close, func(error) { s.notTold(object, socket, info) })
	ev.source.conn = socket
	ev.body = func(ctx context.Context, ev *event) { handleClose(ctx, ev, socket, info, cause) }
	return ev
}

// lose closes the sockets of a gateway that is over, as far as their objects are in
// memory, and unless their clients may still resume their sessions. Those that are not in
// memory learn it when they are loaded.
func (s *Sockets) lose(gateway overGateway) {
	for _, act := range s.host.activations.all() {
		act.mu.Lock()
		lost := act.sockets.lostWith(gateway)
		act.mu.Unlock()
		for _, socket := range lost {
			s.host.SocketClosed(act.target.ID, socket, gatewayLost(), nil)
		}
	}
}
