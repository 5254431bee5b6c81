package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// helloWait limits the hello exchange.
const helloWait = 5 * time.Second

// outboundLink is the gateway's end of a socket link. All local gateways share it.
type outboundLink struct {
	*flowControl
	*wire.Link // set, like err, before ready is closed

	err error

	relay *Relay
	node  string
	ready chan struct{} // closed when the link is up, or has failed

	used time.Time // guarded by linkPool.mu
}

func (l *outboundLink) run() {
	rl := l.relay
	conn, err := l.open()
	if err != nil {
		l.err = fmt.Errorf("transport: socket link to node %s: %w", l.node, err)
		rl.links.forget(l)
		close(l.ready)
		return
	}
	c := wire.NewLink(conn, 0, rl.cfg.Heartbeat, rl.cfg.Budget, rl.cfg.Events.StreamsReset) // flowControl limits the queue
	rl.links.connected(l, c)
	close(l.ready)
	rl.tasks.spawnChild(c.SendLoop)
	c.ReceiveLoop(l.handleMessage)
	rl.log.Debug("outbound socket link closed", "node", l.node, "cause", c.Cause)
	rl.cfg.Events.LinkClosed(closeCauseOf(c.Cause))
	rl.links.forget(l)
	l.flowControl.close()
	rl.lost(l)
}

// open dials the peer and exchanges hellos. On success, the peer's runtime knows the local
// gateways.
func (l *outboundLink) open() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.relay.tasks.ctx, helloWait)
	defer cancel()
	conn, err := l.relay.links.dial(ctx, l.node)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() }) //nolint:errcheck // the connection is being discarded
	err = l.hello(conn)
	if !stop() {
		err = errors.Join(err, context.Cause(ctx))
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func (l *outboundLink) hello(conn net.Conn) error {
	if _, err := conn.Write(wire.AppendHello(nil, slices.Collect(maps.Keys(l.relay.cfg.Gateways)))); err != nil {
		return err
	}
	var reply [1]byte
	if _, err := io.ReadFull(conn, reply[:]); err != nil {
		return err
	}
	if reply[0] != wire.SocketVersion {
		return fmt.Errorf("%w: version %d", wire.ErrProtocol, reply[0])
	}
	return nil
}

func (l *outboundLink) handleMessage(id wire.StreamID, message []byte) error {
	switch message[0] {
	case wire.KindFrame:
		f, err := record.DecodeFrame(message[1:])
		if err != nil {
			return err
		}
		l.relay.deliver(l, id, f)
	case wire.KindMoved:
		l.relay.moved(l, id)
	default:
		return fmt.Errorf("%w: unknown message kind %d from owner", wire.ErrProtocol, message[0])
	}
	return nil
}

func (l *outboundLink) attach(id wire.StreamID, a wire.Attach) { l.Send(id, wire.AppendAttach(nil, a)) }

func (l *outboundLink) message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message) {
	dst := make([]byte, 0, 32+len(m.Data))
	l.Send(id, wire.AppendMessage(dst, socket, number, m))
}

func (l *outboundLink) acknowledge(id wire.StreamID, frame uint64) {
	l.Send(id, wire.AppendAck(nil, frame))
}

func (l *outboundLink) closed(id wire.StreamID, socket actor.SocketID, c wire.Closing) {
	l.Send(id, wire.AppendClosed(nil, socket, c))
}

func (l *outboundLink) broken() bool { return l.Broken() }

func (l *outboundLink) leadsTo(owner link.Owner) bool { return !owner.Local && owner.Node == l.node }

// abort breaks the link if it is established.
func (l *outboundLink) abort(cause error) {
	if l.Link != nil {
		l.Link.Abort(cause)
	}
}
