package relay

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Host is what a relay needs of its node's runtime, which is an *actor.Sockets.
type Host interface {
	Take(ctx context.Context, a record.Arrival) error
	CloseSocket(c record.Closing) error
	Attach(object actor.ID, gateway uint64, sockets []actor.SocketID, last uint64) error
	Acknowledge(object actor.ID, gateway, number uint64)
	AddGateway(start uint64, gateway record.Gateway)
	RemoveGateway(start uint64, gateway record.Gateway)
}

// ClientGateway is a gateway whose sockets are clients'. It counts the messages of its
// sockets in the ledger itself, until the socket has gone.
type ClientGateway interface {
	record.Gateway
	// Probe asks the clients with sessions of an object to confirm the kept frames up
	// to that number, which comes back through Relay.Confirmed.
	Probe(object actor.ID, number uint64)
}

// Config bounds what socket links may cost. A zero field means its default.
type Config struct {
	// Gateways are those of this node, by their start numbers: that of clients' sockets,
	// and on a node that has others that of the sockets which objects have dialled. The relay
	// stands between them and the owners of their sockets' objects.
	Gateways map[uint64]record.Gateway

	// Beat is the time after which an end of a link that has nothing to send says
	// that it is there; a peer that is silent for three beats is taken for frozen.
	// Default 1 s.
	Beat time.Duration
	// QueueBytes bounds the frames that wait for the gateways of one node. At the bound
	// the object with the most has to be attached again. One frame may be larger.
	// Default: an eighth of the memory budget, at least 16 MiB.
	QueueBytes int
	// BacklogBytes bounds the messages that an owner holds for objects whose
	// mailboxes are full, for each gateway node; at the bound sockets are closed
	// with 1013. Default 64 MiB.
	BacklogBytes int
	// Idle is the time after which a link without sockets is closed. Default 1 min.
	Idle time.Duration
	// Patience bounds the search for an object's owner. Default 30 s.
	Patience time.Duration

	Events Events

	// Ledger counts what waits for other nodes or came from them. nil: one of its own.
	Ledger *membudget.Ledger

	fault fault.Set // of a broken variant that only tests build
}

// Validate fills in defaults, also for missing events.
func (c *Config) Validate() error {
	c.Events = c.Events.orNothing()
	connlimit.OwnLedger(&c.Ledger)
	for _, err := range []error{
		connlimit.Default(&c.Beat, time.Second, "Beat"),
		connlimit.Default(&c.QueueBytes, c.Ledger.LinkQueueLimit(), "QueueBytes"),
		connlimit.Default(&c.BacklogBytes, 64<<20, "BacklogBytes"),
		connlimit.Default(&c.Idle, time.Minute, "Idle"),
		connlimit.Default(&c.Patience, 30*time.Second, "Patience"),
	} {
		if err != nil {
			return err
		}
	}
	return nil
}

// Relay joins the gateways of this node with the owners of the objects whose
// sockets they hold, wherever those are, and this node's objects with the
// gateways of other nodes. It is the gateways' dispatcher of messages and closes,
// and the runtime's gateway of every start number.
//
// Locks are taken in the order roomSlot.mu, clientSide.order, room.mu, then those of Relay,
// ownerLinks or ownerNews; behind them are those of queues, credits and intakes, and last
// that of tasks. clientSide.order alone is held while a gateway is given a
// frame; no lock is held over I/O or a call of the host.
type Relay struct {
	// Fixed after New.
	host     Host
	resolver link.Resolver
	cfg      Config
	log      *slog.Logger
	local    *localOwner
	search   chan struct{} // one element for each search that is looking now
	tasks    *tasks
	links    *ownerLinks
	news     *ownerNews

	rooms    roomTable
	acks     *acks
	detached *detached

	mu      sync.Mutex // guards the following field
	inbound map[*gatewayLink]struct{}
}

// New makes a relay. dial reaches another node for UseSockets, whose accepted
// connections go to Accept.
func New(cfg Config, host Host, resolver link.Resolver,
	dial func(ctx context.Context, node string) (net.Conn, error), log *slog.Logger,
) (*Relay, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	rl := &Relay{
		host: host, resolver: resolver, cfg: cfg, log: log, tasks: newTasks(),
		search: make(chan struct{}, maxSearches), inbound: make(map[*gatewayLink]struct{}),
	}
	rl.links = &ownerLinks{relay: rl, dial: dial, byNode: make(map[string]*ownerLink)}
	rl.news = &ownerNews{relay: rl, rooms: make(map[<-chan struct{}]map[*room]struct{})}
	rl.local = newLocalOwner(rl)
	rl.acks = newAcks(rl)
	rl.detached = &detached{relay: rl}
	for start := range cfg.Gateways {
		host.AddGateway(start, &localGateway{relay: rl, start: start})
	}
	return rl, nil
}

// Message takes a message of a socket, see Dispatcher. It does not block: the
// gateway's window bounds what is not acknowledged.
func (rl *Relay) Message(object actor.ID, socket actor.SocketID, number uint64, m actor.Message) {
	stream := wire.StreamID{Gateway: socket.Gateway(), Object: object}
	if r := rl.rooms.with(stream, nil, func(r *room) { r.messageLocked(socket, number, m) }); r != nil {
		r.pump()
	}
}

// SocketClosed tells the object of the end of a socket, see Dispatcher. It tells
// again until the object knows.
func (rl *Relay) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	rl.rooms.with(wire.StreamID{Gateway: socket.Gateway(), Object: object}, rl.newRoom, func(r *room) {
		r.closeLocked(socket, wire.Closing{Info: info, Cause: cause})
	})
}

// lastWords bounds how long Close waits until all objects know of the closed sockets.
const lastWords = 3 * time.Second

// Close breaks all links and returns when nothing runs any more. The gateways are
// closed before; what their sockets have to tell gets a moment, and until ctx ends.
func (rl *Relay) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastWords)
	defer cancel()
	for _, r := range rl.rooms.all() {
		r.retire()
	}
	rl.rooms.drained(ctx)
	rl.tasks.stop()
	rl.links.breakOff()
	rl.mu.Lock()
	for l := range rl.inbound {
		l.BreakOff(problem.ErrClosed)
	}
	rl.mu.Unlock()
	rl.tasks.wait()
}

func (rl *Relay) newRoom(id wire.StreamID) *room {
	gateway := rl.cfg.Gateways[id.Gateway]
	r := &room{relay: rl, id: id, seats: make(seats), client: clientSide{object: id.Object, gateway: gateway}}
	r.client.clients, _ = gateway.(ClientGateway)
	r.out.rested.L = &r.mu
	return r
}

// deliver takes a frame that from has sent on a stream.
func (rl *Relay) deliver(from way, id wire.StreamID, f record.Frame) {
	if f.Kind == record.FrameGone {
		rl.gone(id, f.Socket)
		return
	}
	if r := rl.rooms.get(id); r != nil {
		r.take(from, f)
		return
	}
	if f.Kind == record.FrameOpen {
		// The request for the socket is gone, and the object must hear it.
		rl.SocketClosed(id.Object, f.Socket, lostClient("the client left during the handshake"), nil)
	}
	if f.Supersedes() {
		rl.SocketClosed(id.Object, f.Socket, lostClient(f.Reason), nil)
	}
}

// gone is the word of an owner that an object does not have a socket any more. It
// counts from any way. The object's own close may have come while the room had
// none, and was dropped: then the client must hear it from here.
func (rl *Relay) gone(id wire.StreamID, socket actor.SocketID) {
	open := false
	r := rl.rooms.with(id, nil, func(r *room) {
		s := r.seats[socket]
		open = s != nil && !s.gone
		r.removeLocked(socket)
	})
	if open {
		r.client.close([]actor.SocketID{socket}, "the object has ended this socket")
	}
}

// moved is the word of an owner that it does not own an object any more.
func (rl *Relay) moved(from way, id wire.StreamID) {
	rl.rooms.with(id, nil, func(r *room) { r.lostLocked(from) })
}

// lost is the end of a way.
func (rl *Relay) lost(from way) {
	for _, r := range rl.rooms.all() {
		rl.rooms.with(r.id, nil, func(r *room) { r.lostLocked(from) })
	}
}

// localGateway is a gateway of this node as this node's runtime sees it.
type localGateway struct {
	relay *Relay
	start uint64
}

// Deliver implements record.Gateway.
func (g *localGateway) Deliver(object actor.ID, f record.Frame) {
	id := wire.StreamID{Gateway: g.start, Object: object}
	g.relay.local.intake.passed(id, f)
	g.relay.deliver(g.relay.local, id, f)
}

// OwnershipEnded implements record.Attacher.
func (g *localGateway) OwnershipEnded(of func(actor.ID) bool) {
	g.relay.local.intake.disowned(g.start, of)
	for _, r := range g.relay.rooms.all() {
		if r.id.Gateway == g.start && of(r.id.Object) {
			g.relay.moved(g.relay.local, r.id)
		}
	}
}

// lostClient is what an object learns of a client that went without a Close frame.
func lostClient(reason string) actor.CloseInfo {
	return actor.CloseInfo{Code: websocket.CloseAbnormalClosure, Reason: reason}
}

func sleep(ctx context.Context, d time.Duration) {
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
