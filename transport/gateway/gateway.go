package gateway

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Gateway holds the clients' ends of WebSockets and satisfies record.Gateway.
//
// Locks are taken in the order audienceSlot.mu, audience.mu, socket.mu, sender.mu, and
// Gateway.mu before pinger.mu; the others are held alone. None is held over I/O or a call
// of the dispatcher.
type Gateway struct {
	// Fixed after New; dispatcher after DispatchTo.
	start      uint64
	cfg        Config
	dispatcher Dispatcher
	log        *slog.Logger
	ctx        context.Context // of Message calls and the pinger; ended by Close
	cancel     context.CancelFunc

	sockets   socketTable
	audiences audienceTable
	pinger    *pinger
	arrivals  *arrivals
	writers   *writers
	headers   sync.Pool      // gorilla's write buffers; only handshakes use them
	running   sync.WaitGroup // readers, writers, pending handshakes, late closes

	mu      sync.Mutex // guards the following field
	closing bool
}

// New makes a gateway without sockets. start is its start number, which
// no gateway of the cluster has had before.
func New(start uint64, cfg Config, log *slog.Logger) (*Gateway, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	g := &Gateway{start: start, cfg: cfg, log: log, ctx: ctx, cancel: cancel}
	g.pinger = &pinger{ctx: ctx, interval: cfg.PingInterval, table: &g.sockets}
	g.arrivals = newArrivals(ctx, cfg.MessageBytes)
	g.writers = newWriters(&g.running, cfg.Events.FramesOut)
	return g, nil
}

// DispatchTo has the sockets' messages and ends handed to d. It is called before the
// first Serve: the dispatcher needs the gateway, too.
func (g *Gateway) DispatchTo(d Dispatcher) { g.dispatcher = d }

// Deliver implements record.Gateway. Frames for a socket that has gone are
// dropped: its SocketClosed is on its way.
func (g *Gateway) Deliver(object actor.ID, frame record.Frame) {
	switch frame.Kind {
	case record.FrameOpen:
		g.accept(object, frame)
	case record.FrameMessage:
		g.message(object, frame)
	case record.FrameClose:
		if s := g.find(object, frame.Socket); s != nil && frame.Supersedes() {
			s.supersede(frame.Code, frame.Reason)
		} else if s != nil {
			s.closeByObject(frame.Code, frame.Reason)
		}
	case record.FrameAutoReply:
		if a := g.audiences.get(object); a != nil {
			a.auto.Store(frame.Auto)
		}
	case record.FrameAck:
		if s := g.find(object, frame.Socket); s != nil {
			s.ack(frame.Number)
		}
	case record.FrameGone, record.FrameAttached: // for a relay
	}
}

// Close closes every socket with 1012 and returns when all have gone: after
// CloseSpread and CloseWait at the latest, if the dispatcher takes what it is
// given. New sockets are refused from now on; those that are open work until
// their turn comes.
func (g *Gateway) Close() {
	g.mu.Lock()
	g.closing = true
	g.mu.Unlock()
	g.closeSpread()

	// A reader that still waits in Message past the bound is let go.
	hard := time.AfterFunc(g.cfg.CloseWait, g.cancel)
	g.running.Wait()
	hard.Stop()
	g.cancel()
	g.pinger.wait()
}

func (g *Gateway) isClosing() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closing
}

// closeSpread closes the sockets at equal distances over CloseSpread, however few
// they are: a client's return may be dear to its object. Nobody waits for the turn
// of one that has gone.
func (g *Gateway) closeSpread() {
	var all []*socket
	for slot := range g.sockets.slots {
		all = append(all, g.sockets.slots[slot].list()...)
	}
	began := time.Now()
	for i, s := range all {
		if s.isOpen() {
			wait(g.ctx, g.cfg.CloseSpread*time.Duration(i)/time.Duration(len(all))-time.Since(began))
			s.closeByGateway(websocket.CloseServiceRestart, "the server is restarting", nil)
		}
	}
}

func wait(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// register makes a pending socket: frames for it are kept from now on. It must
// be ended by retire.
func (g *Gateway) register(target record.Target, class string, session bool, from netip.Addr) (*socket, error) {
	g.mu.Lock()
	if g.closing {
		g.mu.Unlock()
		return nil, problem.ErrClosed
	}
	g.running.Add(1)
	g.pinger.opened()
	g.mu.Unlock()
	id := record.NewSocketID(g.start, g.sockets.number())
	s := &socket{gateway: g, id: id, object: target.ID, class: class, session: session}
	s.account = g.cfg.Ledger.Open(membudget.Messages, from, s.giveWay)
	s.out = sender{writers: g.writers, hears: s, cfg: &g.cfg, out: outgoing{account: s.account}}
	g.sockets.add(s)
	return s, nil
}

// retire forgets a socket. Its reader, if it had one, is about to end.
func (g *Gateway) retire(s *socket) {
	g.sockets.remove(s)
	if s.member != nil {
		g.audiences.leave(s)
	}
	g.pinger.closed()
	g.running.Done()
}

// accept opens a pending socket. If the client left before the object accepted
// it, the object must hear of the end of a socket that it believes to be open.
func (g *Gateway) accept(object actor.ID, frame record.Frame) {
	if frame.Socket.Gateway() != g.start {
		return // of a gateway that is no more; the runtime ends its sockets itself
	}
	if s := g.find(object, frame.Socket); s != nil && g.audiences.join(s, frame) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing {
		return // the start number is over, which ends the socket
	}
	g.running.Go(func() {
		g.dispatcher.SocketClosed(object, frame.Socket, lostInfo("the client left during the handshake"), nil)
	})
}

// message queues a message on one socket or on all that its filter takes.
func (g *Gateway) message(object actor.ID, m record.Frame) {
	if m.Socket != (actor.SocketID{}) {
		if s := g.find(object, m.Socket); s != nil {
			s.out.send(frame{bytes: encodeFrame(byte(m.Message), m.Data)})
		}
		return
	}
	if a := g.audiences.get(object); a != nil {
		f := newBroadcast(g.cfg.Ledger, encodeFrame(byte(m.Message), m.Data))
		a.broadcast(f, m.Tag, m.Except)
		f.all.letGo()
	}
}

// find returns the object's socket, or nil if it has gone.
func (g *Gateway) find(object actor.ID, id actor.SocketID) *socket {
	if id.Gateway() != g.start {
		return nil
	}
	s := g.sockets.get(id)
	if s == nil || s.object != object {
		return nil
	}
	return s
}
