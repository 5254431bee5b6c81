package relay

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// inboundLink is the owner's end of a socket link.
type inboundLink struct {
	*wire.MultiplexedConn

	relay    *Relay
	gateways []*remoteGateway
	receiver *messageReceiver
}

// remoteGateway represents a peer's gateway to the local runtime.
type remoteGateway struct {
	link  *inboundLink
	start uint64
}

// Accept serves a socket link from a peer until it closes.
func (rl *Relay) Accept(conn net.Conn) {
	l := &inboundLink{relay: rl}
	l.MultiplexedConn = wire.NewMultiplexedConn(conn, rl.cfg.QueueBytes, rl.cfg.Heartbeat, rl.cfg.Budget, rl.cfg.Events.StreamsReset)
	l.receiver = newReceiver(rl, newPeerMemoryAccounts(rl.cfg.Budget), l.moved, l.deliver)
	if !rl.tasks.add() {
		conn.Close() //nolint:errcheck // the connection is being discarded
		return
	}
	defer rl.tasks.done()
	rl.mu.Lock()
	rl.inbound[l] = struct{}{}
	if rl.tasks.ctx.Err() != nil { // Close may have missed this link
		l.Abort(problem.ErrClosed)
	}
	rl.mu.Unlock()
	l.serve()
	rl.mu.Lock()
	delete(rl.inbound, l)
	rl.mu.Unlock()
}

// serve runs the link. It registers the peer's gateways before replying to the hello message, so
// that the runtime knows them by the time their WebSocket requests arrive.
func (l *inboundLink) serve() {
	if err := l.readHello(); err != nil {
		if !errors.Is(err, io.EOF) { // otherwise the peer has only canceled its dial
			l.relay.log.Warn("socket link rejected", "peer", l.Conn.RemoteAddr().String(), "error", err)
		}
		l.Conn.Close() //nolint:errcheck // the connection is being discarded
		return
	}
	for _, g := range l.gateways {
		l.relay.host.AddGateway(g.start, g)
	}
	l.relay.tasks.spawnChild(l.writeLoop)
	l.ReceiveLoop(l.handleMessage)
	for _, g := range l.gateways {
		l.relay.host.RemoveGateway(g.start, g)
	}
	l.relay.log.Debug("inbound socket link closed", "cause", l.Cause)
	l.relay.cfg.Events.LinkClosed(closeCauseOf(l.Cause))
}

func (l *inboundLink) readHello() error {
	if err := l.Conn.SetReadDeadline(time.Now().Add(helloWait)); err != nil {
		return err
	}
	starts, err := wire.ReadHello(l.Conn)
	if err != nil {
		return err
	}
	for _, start := range starts {
		l.gateways = append(l.gateways, &remoteGateway{link: l, start: start})
	}
	return nil
}

func (l *inboundLink) writeLoop() {
	_ = l.Conn.SetWriteDeadline(time.Now().Add(helloWait))
	if _, err := l.Conn.Write([]byte{wire.SocketVersion}); err != nil {
		l.Abort(err)
		return
	}
	l.SendLoop()
}

func (l *inboundLink) handleMessage(id wire.StreamID, message []byte) error {
	body := message[1:]
	switch message[0] {
	case wire.KindAttach:
		a, err := wire.DecodeAttach(body)
		if err != nil {
			return err
		}
		l.receiver.attach(id, a)
	case wire.KindMessage:
		socket, number, m, err := wire.DecodeMessage(body)
		if err != nil {
			return err
		}
		l.receiver.message(id, socket, number, m)
	case wire.KindAck:
		frame, err := wire.DecodeAck(body)
		if err != nil {
			return err
		}
		l.relay.host.Acknowledge(id.Object, id.Gateway, frame)
	case wire.KindClosed:
		socket, c, err := wire.DecodeClosed(body)
		if err != nil {
			return err
		}
		l.receiver.closed(id, socket, c)
	default:
		return fmt.Errorf("%w: unknown message kind %d from gateway", wire.ErrProtocol, message[0])
	}
	return nil
}

func (l *inboundLink) moved(id wire.StreamID) { l.Send(id, []byte{wire.KindMoved}) }

func (l *inboundLink) deliver(id wire.StreamID, f record.Frame) {
	l.receiver.observe(id, f)
	dst := make([]byte, 0, 64+len(f.Data))
	l.Send(id, wire.AppendFrame(dst, id.Gateway, f))
}

// Deliver implements record.Gateway.
func (g *remoteGateway) Deliver(object actor.ID, f record.Frame) {
	g.link.deliver(wire.StreamID{Gateway: g.start, Object: object}, f)
}

// OwnershipEnded implements record.ReattachingGateway.
func (g *remoteGateway) OwnershipEnded(of func(actor.ID) bool) {
	for _, id := range g.link.receiver.disowned(g.start, of) {
		g.link.moved(id)
	}
}
