package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// helloWait limits the time to exchange hello messages on a new link.
const helloWait = 5 * time.Second

// outboundLink is the gateway's end of a socket link. All local gateways share it.
type outboundLink struct {
	*flowControl
	*wire.MultiplexedConn // this field or err is set before ready is closed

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
	c := wire.NewMultiplexedConn(conn, 0, rl.cfg.Heartbeat, rl.cfg.Budget, rl.cfg.Events.StreamsReset) // flowControl limits the queue
	rl.links.connected(l, c)
	close(l.ready)
	rl.tasks.spawnChild(c.SendLoop)
	if direct := link.DirectRoute(conn); direct != nil {
		rl.tasks.spawnChild(func() { c.AbortWhen(direct, errLinkIdle) }) // the streams reattach on a direct link
	}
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

func (l *outboundLink) attach(id wire.StreamID, a wire.AttachRequest) {
	l.Send(id, wire.AppendAttach(nil, a))
}

func (l *outboundLink) message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message) {
	dst := make([]byte, 0, 32+len(m.Data))
	l.Send(id, wire.AppendMessage(dst, socket, number, m))
}

func (l *outboundLink) acknowledge(id wire.StreamID, frame uint64) {
	l.Send(id, wire.AppendAck(nil, frame))
}

func (l *outboundLink) closed(id wire.StreamID, socket actor.SocketID, c wire.SocketClosed) {
	l.Send(id, wire.AppendClosed(nil, socket, c))
}

func (l *outboundLink) broken() bool { return l.Broken() }

func (l *outboundLink) leadsTo(owner link.ShardOwner) bool {
	return !owner.Local && owner.Node == l.node
}

func (l *outboundLink) abort(cause error) {
	if l.MultiplexedConn != nil {
		l.MultiplexedConn.Abort(cause)
	}
}

// linkPool keeps one outbound link per peer. It dials on demand and closes idle links.
type linkPool struct {
	relay *Relay
	dial  func(ctx context.Context, node string) (net.Conn, error)

	mu      sync.Mutex               // guards the following fields and outboundLink.used
	byNode  map[string]*outboundLink // includes links that are still connecting
	reaping bool                     // reap is running
}

// connect returns an established link to node. Canceling ctx does not abort the dial.
func (p *linkPool) connect(ctx context.Context, node string) (*outboundLink, error) {
	l := p.get(node)
	if l == nil {
		return nil, problem.ErrClosed
	}
	select {
	case <-l.ready:
		return l, l.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// get returns the link to node, and starts dialing if needed. It returns nil if the relay is
// closed.
func (p *linkPool) get(node string) *outboundLink {
	tasks := p.relay.tasks
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.byNode[node]
	if l == nil {
		l = &outboundLink{relay: p.relay, node: node, ready: make(chan struct{}), flowControl: newFlowControl(tasks.spawn)}
		if !tasks.spawn(l.run) {
			return nil
		}
		p.byNode[node] = l
		if !p.reaping {
			p.reaping = tasks.spawn(p.reap)
		}
	}
	l.used = time.Now()
	return l
}

// connected installs a link's connection, and aborts it if the relay has been closed meanwhile.
func (p *linkPool) connected(l *outboundLink, c *wire.MultiplexedConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.MultiplexedConn = c
	if p.relay.tasks.ctx.Err() != nil {
		c.Abort(problem.ErrClosed)
	}
}

func (p *linkPool) forget(l *outboundLink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byNode[l.node] == l {
		delete(p.byNode, l.node)
	}
}

// abort breaks all links. The relay's tasks must already be stopped.
func (p *linkPool) abort() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.byNode {
		l.abort(problem.ErrClosed)
	}
}

// reap periodically closes idle links. It returns when the pool is empty or the relay is closed.
func (p *linkPool) reap() {
	idle := linkIdleTimeout
	tick := time.NewTicker(idle)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-p.relay.tasks.ctx.Done():
			return
		}
		busy := make(map[ownerRoute]bool)
		for _, st := range p.relay.streams.all() {
			st.markRoutes(busy)
		}
		if !p.closeIdle(busy, idle) {
			return
		}
	}
}

// closeIdle closes the unused links and reports whether the pool still has any links.
func (p *linkPool) closeIdle(busy map[ownerRoute]bool, idle time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.byNode {
		if l.MultiplexedConn != nil && !busy[l] && time.Since(l.used) >= idle && l.Queue.Empty() {
			l.abort(errLinkIdle)
		}
	}
	p.reaping = len(p.byNode) > 0
	return p.reaping
}

func (p *linkPool) addStats(s *Stats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.byNode {
		if l.MultiplexedConn != nil && !l.Broken() {
			s.OwnerLinks++
			s.InFlightBytes += l.flowControl.inFlight()
			s.QueuedBytes += l.Queue.Size()
		}
	}
}
