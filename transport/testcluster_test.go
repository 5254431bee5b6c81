package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/forward"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// testCluster is a set of nodes on an in-memory network. A shared state store replaces replication,
// and the test assigns ownership.
type testCluster struct {
	t          *testing.T
	store      *store.Store
	nodes      map[string]*testNode
	failStart  atomic.Bool // objects fail to start
	rejectNext atomic.Bool // the next commit is rejected as overloaded

	mu      sync.Mutex         // guards the following fields
	owners  [testShards]string // empty if the shard has no owner
	number  uint64             // newest ownership epoch
	numbers [testShards]uint64 // ownership epoch of each shard
	index   uint64
	changed chan struct{}
	events  []string // what the class saw, in order: "open", "close CODE", "got TEXT"
	over    map[uint64]bool
	loss    commitFault
	variant hostBug
}

// commitFault selects how commits fail.
type commitFault int

const (
	lostNot     commitFault = iota
	lostDropped             // the batch is dropped and an unknown outcome is reported
	lostApplied             // the batch is applied but an unknown outcome is reported
)

// hostBug is a bug injected into the runtime.
type hostBug int

const (
	variantNone     hostBug = iota
	variantNoOutbox         // retained frames are not replayed
	variantNoEpoch          // messages take effect although one before them was lost
)

// testHost wraps a node's runtime to inject bugs.
type testHost struct {
	*host.GatewayAPI
	cluster *testCluster
}

func (h *testHost) is(v hostBug) bool {
	h.cluster.mu.Lock()
	defer h.cluster.mu.Unlock()
	return h.cluster.variant == v
}

// Attach implements relay.SocketHost.
func (h *testHost) Attach(object actor.ID, gateway uint64, sockets []actor.SocketID, last uint64) error {
	if h.is(variantNoOutbox) {
		last = math.MaxUint64
	}
	return h.GatewayAPI.Attach(object, gateway, sockets, last)
}

// Take implements relay.SocketHost.
func (h *testHost) Take(ctx context.Context, a record.InboundMessage) error {
	if h.is(variantNoEpoch) {
		a.Stale = nil
	}
	return h.GatewayAPI.Take(ctx, a)
}

type testNetwork struct{ *testNode }

// Dispatch implements record.Router.
func (n testNetwork) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return n.router.Dispatch(w, r, target, socket)
}

// Message implements record.Router.
func (n testNetwork) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	return n.router.Message(ctx, object, socket, number, m)
}

// SocketClosed implements record.Router.
func (n testNetwork) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	n.router.SocketClosed(object, socket, info, cause)
}

// GatewayOver implements record.Network.
func (n testNetwork) GatewayOver(start uint64) bool { return n.cluster.gatewayOver(start) }

const testShards = 2

func testShard(id actor.ID) uint32 { return uint32(placement.ShardOf(id, testShards)) }

type testNode struct {
	cluster        *testCluster
	name           string
	start          uint64
	host           *host.Host
	relay          *relay.Relay
	router         *forward.Router
	peers          *forward.Client
	inner          *forward.Server
	server         *Server
	publicListener *pipeListener
	link           *link.Connector
	peerListener   *pipeListener
	frames         frameCount
	budget         *membudget.Budget
	wg             sync.WaitGroup

	mu         sync.Mutex // guards the following fields
	conns      []*faultyConn
	staleOwner string // overrides the owner that this node resolves
	down       bool   // cannot be dialled
	stopped    bool
}

type frameCount struct {
	mu   sync.Mutex
	made map[record.FrameKind]int
}

func (c *frameCount) add(kind record.FrameKind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.made == nil {
		c.made = make(map[record.FrameKind]int)
	}
	c.made[kind]++
}

func (c *frameCount) of(kind record.FrameKind) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.made[kind]
}

// smallBudget configures nodes whose frame limits are at their minimums.
func smallBudget() relay.Config { return relay.Config{Budget: membudget.New(64 << 20)} }

// inCluster runs a test in a synctest bubble with the named nodes. The first owns all shards.
func inCluster(t *testing.T, cfg relay.Config, gateway gateway.Config, names string, test func(f *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &testCluster{t: t, nodes: make(map[string]*testNode), changed: make(chan struct{}), over: make(map[uint64]bool)}
		store, err := store.Open(store.Config{
			Dir: "state", FS: vfs.NewMem(), InitialShards: testShards, Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		f.store = store
		for i, name := range strings.Fields(names) {
			f.nodes[name] = f.newNode(name, uint64(i+1)<<28|1, cfg, gateway)
		}
		f.own(strings.Fields(names)[0])
		defer func() {
			for _, n := range f.nodes {
				n.stop()
			}
			if err := store.Close(); err != nil {
				t.Error(err)
			}
		}()
		test(f)
	})
}

func (f *testCluster) newNode(name string, start uint64, cfg relay.Config, sockets gateway.Config) *testNode {
	limit := int64(membudget.DefaultLimit)
	if cfg.Budget != nil { // each node gets its own budget of that size
		limit = cfg.Budget.Limit()
	}
	n := &testNode{cluster: f, name: name, start: start, budget: membudget.New(limit)}
	cfg.Budget = n.budget
	log := slog.New(slog.DiscardHandler)
	if os.Getenv("FLEET_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", name)
	}
	must := func(err error) {
		if err != nil {
			f.t.Fatal(err)
		}
	}
	var err error
	n.host, err = host.New(host.Config{
		Classes: map[string]actor.Class{"ChatRoom": {New: f.newChat}}, Secret: testSecret, Store: f.store,
		Committer: &testCommitter{node: n}, ShardOf: testShard, Start: start, Log: log,
		Network: testNetwork{n}, Budget: membudget.New(limit),
		Events: events.Hooks{Frames: n.frames.add},
	})
	must(err)
	g, err := gateway.New(start<<1, sockets, log)
	must(err)
	loop, dialled := n.host.Sockets().ObjectGateway()
	cfg.Gateways = map[uint64]record.Gateway{start << 1: g, loop: dialled}
	n.relay, err = relay.New(cfg, &testHost{GatewayAPI: n.host.Sockets(), cluster: f}, n, n.dialFor(link.ProtocolSockets), log)
	must(err)
	n.peers = forward.NewClient(n.dialFor(link.ProtocolRequests), nil)
	n.router = forward.NewRouter(forward.Config{Local: n.host, Resolver: n, Client: n.peers, Relay: n.relay})
	n.inner = forward.NewServer(forward.ServerConfig{Local: n.host, Log: log})
	n.server, err = NewServer(ServerConfig{}, n.router, g, log)
	must(err)
	n.publicListener = &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	n.peerListener = &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	n.link = link.New(nil, n.peerListener.dialAddress, log)
	n.link.Handle(link.ProtocolRequests, n.inner.Accept)
	n.link.Handle(link.ProtocolSockets, n.relay.Accept)
	n.serve(func() error { return n.link.Serve(n.peerListener) })
	n.serve(func() error { return n.server.Serve(n.publicListener) })
	return n
}

func (l *pipeListener) dialAddress(ctx context.Context, _ string) (net.Conn, error) {
	return l.dial(ctx)
}

func (n *testNode) serve(f func() error) {
	n.wg.Go(func() {
		if err := f(); err != nil {
			n.cluster.t.Errorf("%s: %v", n.name, err)
		}
	})
}

// stop stops a node gracefully.
func (n *testNode) stop() {
	n.mu.Lock()
	stopped := n.stopped
	n.stopped = true
	n.mu.Unlock()
	if stopped {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := n.server.Shutdown(ctx); err != nil {
		n.cluster.t.Errorf("%s: %v", n.name, err)
	}
	n.relay.Close(ctx)
	if err := n.host.Close(ctx); err != nil {
		n.cluster.t.Errorf("%s: %v", n.name, err)
	}
	n.peers.Close()
	if err := n.inner.Shutdown(ctx); err != nil {
		n.cluster.t.Errorf("%s: %v", n.name, err)
	}
	if err := n.link.Close(); err != nil {
		n.cluster.t.Errorf("%s: %v", n.name, err)
	}
	n.wg.Wait()
}

// kill simulates a crash.
func (n *testNode) kill() {
	n.mu.Lock()
	n.down = true
	n.mu.Unlock()
	n.cut("")
	n.stop()
}

func (n *testNode) dialFor(use link.Protocol) func(ctx context.Context, node string) (net.Conn, error) {
	return func(ctx context.Context, node string) (net.Conn, error) {
		to := n.cluster.nodes[node]
		if to == nil {
			return nil, errors.New("no such node")
		}
		to.mu.Lock()
		down := to.down
		to.mu.Unlock()
		n.mu.Lock()
		down = down || n.down
		n.mu.Unlock()
		if down {
			return nil, errors.New("no route")
		}
		conn, err := to.link.Dial(ctx, node, use)
		if err != nil {
			return nil, err
		}
		c := &faultyConn{Conn: conn, use: use, to: node}
		n.mu.Lock()
		n.conns = append(n.conns, c)
		n.mu.Unlock()
		to.mu.Lock()
		to.conns = append(to.conns, c)
		to.mu.Unlock()
		return c, nil
	}
}

// faultyConn is a connection that can freeze or stall.
type faultyConn struct {
	net.Conn

	use link.Protocol
	to  string

	mu      sync.Mutex // guards the following fields
	frozen  bool
	stalled bool
	until   time.Time
}

// SetReadDeadline implements net.Conn.
func (c *faultyConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.until = t
	c.mu.Unlock()
	return c.Conn.SetReadDeadline(t)
}

// SetDeadline implements net.Conn.
func (c *faultyConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// Read implements net.Conn. A frozen connection discards its data.
func (c *faultyConn) Read(p []byte) (int, error) {
	for {
		c.mu.Lock()
		stalled := c.stalled
		c.mu.Unlock()
		if stalled {
			time.Sleep(100 * time.Millisecond)
			c.mu.Lock()
			until := c.until
			c.mu.Unlock()
			if !until.IsZero() && time.Now().After(until) {
				return 0, os.ErrDeadlineExceeded
			}
			continue
		}
		n, err := c.Conn.Read(p)
		c.mu.Lock()
		frozen := c.frozen
		c.mu.Unlock()
		if !frozen || err != nil {
			return n, err
		}
	}
}

// Write implements net.Conn.
func (c *faultyConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	frozen := c.frozen
	c.mu.Unlock()
	if frozen {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// stall blocks or unblocks reads. While reads are blocked, the peer's writes block too.
func (c *faultyConn) stall(stalled bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stalled = stalled
}

// stall blocks or unblocks the node's socket links.
func (n *testNode) stall(stalled bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		if c.use == link.ProtocolSockets {
			c.stall(stalled)
		}
	}
}

// cut breaks the node's connections to the named node, or to all nodes if the name is empty.
func (n *testNode) cut(to string) {
	n.mu.Lock()
	conns := n.conns
	n.mu.Unlock()
	for _, c := range conns {
		if to == "" || c.to == to {
			c.Conn.Close()
		}
	}
}

// freeze makes the node's connections silent.
func (n *testNode) freeze() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = true
	for _, c := range n.conns {
		c.mu.Lock()
		c.frozen = true
		c.mu.Unlock()
	}
}

func (n *testNode) isDown() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.down
}

// links returns the number of outbound socket links that the node has dialed.
func (n *testNode) links() int {
	return n.relay.Stats().OwnerLinks
}

// Replicas implements link.OwnerResolver.
func (*testNode) Replicas(actor.ID) []string { return nil }

// Owner implements link.OwnerResolver.
func (n *testNode) Owner(object actor.ID) (link.ShardOwner, bool, <-chan struct{}) {
	f := n.cluster
	f.mu.Lock()
	defer f.mu.Unlock()
	owner := f.owners[testShard(object)]
	n.mu.Lock()
	if n.staleOwner != "" {
		owner = n.staleOwner
	}
	n.mu.Unlock()
	return link.ShardOwner{Node: owner, Local: owner == n.name}, owner != "", f.changed
}

// own assigns all shards to the named node. An empty name leaves them without an owner.
func (f *testCluster) own(name string) {
	for shard := range uint32(testShards) {
		f.ownShard(shard, name)
	}
}

func (f *testCluster) ownShard(shard uint32, name string) {
	f.mu.Lock()
	old := f.owners[shard]
	f.owners[shard] = name
	f.number++
	number := f.number
	f.numbers[shard] = number
	close(f.changed)
	f.changed = make(chan struct{})
	f.mu.Unlock()
	if n := f.nodes[old]; n != nil && !n.isDown() { // a partitioned node does not notice
		n.host.Shards().SetOwnership(shard, 0)
	}
	if n := f.nodes[name]; n != nil {
		n.host.Shards().SetOwnership(shard, number)
	}
}

func (f *testCluster) gatewayOver(start uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.over[start>>1]
}

// testCommitter applies batches to the shared store.
type testCommitter struct {
	node *testNode
}

// Ownership implements host.Committer.
func (c *testCommitter) Ownership(object actor.ID) (uint64, error) {
	f := c.node.cluster
	f.mu.Lock()
	defer f.mu.Unlock()
	shard := testShard(object)
	if f.owners[shard] != c.node.name {
		return 0, actor.ErrNotOwner
	}
	return f.numbers[shard], nil
}

// Prove implements host.Committer.
func (c *testCommitter) Prove(object actor.ID, ownership uint64, done func(error)) {
	now, err := c.Ownership(object)
	if err == nil && now != ownership {
		err = actor.ErrNotOwner
	}
	done(err)
}

// Commit implements host.Committer.
func (c *testCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	done(c.apply(object, ownership, batch))
}

func (c *testCommitter) apply(object actor.ID, ownership uint64, batch []byte) error {
	f := c.node.cluster
	now, err := c.Ownership(object)
	if err != nil || now != ownership {
		return actor.ErrNotOwner
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.rejectNext.Swap(false) {
		return actor.ErrOverloaded
	}
	if f.loss == lostDropped {
		return actor.ErrOutcomeUnknown
	}
	f.index++
	if err := f.store.Apply(testShard(object), [][]byte{batch}, f.index, nil); err != nil {
		return err
	}
	if f.loss == lostApplied {
		return actor.ErrOutcomeUnknown
	}
	return nil
}

// lose sets how later commits fail. lostNot makes them succeed again.
func (f *testCluster) lose(how commitFault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loss = how
}

// record logs an event seen by the class.
func (f *testCluster) record(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events = append(f.events, fmt.Sprintf(format, args...))
}

// saw returns the recorded events that start with prefix.
func (f *testCluster) saw(prefix string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []string
	for _, line := range f.events {
		if strings.HasPrefix(line, prefix) {
			all = append(all, line)
		}
	}
	return all
}

// chat is the test class. Its messages are commands; see SocketMessage.
type chat struct {
	cluster *testCluster
	state   actor.State
}

func (f *testCluster) newChat(_ context.Context, s actor.State) (http.Handler, error) {
	if f.failStart.Load() {
		f.record("failed start")
		return nil, errors.New("on purpose")
	}
	return &chat{cluster: f, state: s}, nil
}

func (c *chat) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/dial" {
		c.dial(w, r)
		return
	}
	if r.URL.Path != "/socket" {
		if text := r.URL.Query().Get("say"); text != "" {
			if err := c.state.Broadcast(r.Context(), actor.Message{Kind: actor.Text, Data: []byte(text)}, actor.BroadcastOptions{}); err != nil {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}
		all, _ := c.state.Sockets(r.Context(), "")
		fmt.Fprint(w, len(all))
		return
	}
	if _, err := c.state.AcceptSocket(w, r, actor.SocketOptions{Tags: r.URL.Query()["tag"]}); err != nil {
		w.WriteHeader(http.StatusInternalServerError)
		io.WriteString(w, err.Error())
		return
	}
	c.cluster.record("open")
}

// dial opens a socket to another room, sends messages, and responds with the replies.
func (c *chat) dial(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	room := c.state.Object("ChatRoom", r.URL.Query().Get("room"))
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "/socket", nil)
	socket, resp, err := room.Dial(ctx, request)
	if err != nil || socket == nil {
		http.Error(w, fmt.Sprint(resp, err), http.StatusInternalServerError)
		return
	}
	burst, _ := strconv.Atoi(r.URL.Query().Get("burst"))
	for n := range burst {
		if err := socket.Send(ctx, actor.Message{Kind: actor.Text, Data: fmt.Appendf(nil, "slow m0:%d", n)}); err != nil {
			fmt.Fprintf(w, "send: %v\n", err)
		}
	}
	texts, _ := strconv.Atoi(r.URL.Query().Get("words"))
	for n := range texts {
		if err := socket.Send(ctx, actor.Message{Kind: actor.Text, Data: fmt.Appendf(nil, "put m0:%d", n)}); err != nil {
			fmt.Fprintf(w, "send: %v\n", err)
			return
		}
		m, err := socket.Receive(ctx)
		if err != nil {
			fmt.Fprintf(w, "receive: %v\n", err)
			return
		}
		fmt.Fprintf(w, "%s\n", m.Data)
		if err := c.state.Outside(ctx, func(context.Context) error { time.Sleep(time.Millisecond); return nil }); err != nil {
			fmt.Fprintf(w, "pause: %v\n", err)
		}
	}
	if err := socket.Close(ctx, 4002, "enough"); err != nil {
		fmt.Fprintf(w, "close: %v\n", err)
	}
}

func (c *chat) SocketMessage(ctx context.Context, socket actor.Socket, m actor.Message) error {
	word, text, _ := strings.Cut(string(m.Data), " ")
	c.cluster.record("got %s", m.Data[:min(len(m.Data), 40)])
	out := actor.Message{Kind: m.Kind, Data: []byte(text)}
	switch word {
	case "burst":
		var frames, size int
		_, err := fmt.Sscan(text, &frames, &size)
		err = errors.Join(err, c.state.Storage().Put(ctx, "burst", nil))
		for range frames {
			err = errors.Join(err, socket.SendText(ctx, strings.Repeat("x", size)))
		}
		return err
	case "slow":
		if err := c.state.Yield(ctx, func() { time.Sleep(200 * time.Millisecond) }); err != nil {
			return err
		}
		fallthrough
	case "put":
		var n uint64
		if data, ok, err := c.state.Storage().Get(ctx, "n"); err != nil {
			return err
		} else if ok {
			n = binary.BigEndian.Uint64(data)
		}
		if err := c.state.Storage().Put(ctx, "n", binary.BigEndian.AppendUint64(nil, n+1)); err != nil {
			return err
		}
		out.Data = fmt.Appendf(nil, "%d %s", n+1, text)
		return c.state.Broadcast(ctx, out, actor.BroadcastOptions{})
	case "all":
		return c.state.Broadcast(ctx, out, actor.BroadcastOptions{})
	case "others":
		return c.state.Broadcast(ctx, out, actor.BroadcastOptions{Except: []actor.Socket{socket}})
	case "tag":
		tag, rest, _ := strings.Cut(text, " ")
		out.Data = []byte(rest)
		return c.state.Broadcast(ctx, out, actor.BroadcastOptions{Tag: tag})
	case "me":
		return socket.Send(ctx, out)
	case "bye":
		return socket.Close(ctx, 4000, "bye")
	}
	return nil
}

func (c *chat) SocketClose(_ context.Context, _ actor.Socket, info actor.CloseInfo) error {
	c.cluster.record("close %d %v", info.Code, info.Clean)
	return nil
}

// open connects a WebSocket to the named room through this node.
func (n *testNode) open(room, query string) *websocket.Conn {
	n.cluster.t.Helper()
	c, resp, err := n.tryOpen(room, query)
	if err != nil {
		n.cluster.t.Fatalf("open %s through %s: %v, %v", room, n.name, err, resp)
	}
	return c
}

func (n *testNode) tryOpen(room, query string) (*websocket.Conn, *http.Response, error) {
	d := websocket.Dialer{NetDialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return n.publicListener.dial(ctx) }}
	c, resp, err := d.DialContext(n.cluster.t.Context(), "ws://node/objects/ChatRoom/"+room+"/socket"+query, nil)
	if err == nil {
		n.cluster.t.Cleanup(func() { c.Close() })
	}
	return c, resp, err
}

// get sends a request through the node and returns the response body.
func (n *testNode) get(path string) string {
	n.cluster.t.Helper()
	client := &http.Client{Transport: &http.Transport{
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return n.publicListener.dial(ctx) },
		DisableKeepAlives: true,
	}}
	resp, err := client.Get("http://node" + path)
	if err != nil {
		n.cluster.t.Fatalf("get %s through %s: %v", path, n.name, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		n.cluster.t.Fatalf("get %s through %s = %d %q, %v, want 200", path, n.name, resp.StatusCode, body, err)
	}
	return string(body)
}

func send(t *testing.T, c *websocket.Conn, format string, args ...any) {
	t.Helper()
	if err := c.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, format, args...)); err != nil {
		t.Fatalf("write: %v", err)
	}
}
