package hosttest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/objectadmin"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Node is a host with an in-memory state store. Initially it owns all shards.
type Node struct {
	Host      *host.Host
	Committer *Committer
	Log       *LogBuffer // the host's log output

	tb      testing.TB
	cfg     host.Config
	dynamic map[string]actor.Class // classes that can be replaced while the node runs
	fs      vfs.FS
	store   *store.Store
	running bool
	calls   sync.WaitGroup // requests in flight
}

const shards = 4

// ShardOf returns the shard of an object on any Node.
func ShardOf(id actor.ID) uint32 { return uint32(binary.BigEndian.Uint64(id[:8]) % shards) }

// New starts a node that runs the classes in cfg and stops when the test ends. It overwrites the
// Store, Committer, Secret, ShardOf and Log fields.
func New(tb testing.TB, cfg host.Config) *Node {
	tb.Helper()
	n := &Node{tb: tb, cfg: cfg, fs: vfs.NewMem(), Log: &LogBuffer{}}
	n.cfg.Secret = bytes.Repeat([]byte{7}, record.IDSecretBytes)
	n.cfg.ShardOf = ShardOf
	n.start()
	tb.Cleanup(n.Stop)
	return n
}

func (n *Node) start() {
	n.tb.Helper()
	n.Committer = newCommitter(ShardOf)
	var h *host.Host
	store, err := store.Open(store.Config{
		Dir: "state", FS: n.fs, InitialShards: shards, Log: slog.New(slog.DiscardHandler),
		AlarmSet: func(shard uint32, due int64) { h.Shards().AlarmSet(shard, due) },
		JobSet:   func(shard uint32, kind record.JobKind, due int64) { h.Shards().JobSet(shard, kind, due) },
	})
	if err != nil {
		n.tb.Fatal(err)
	}
	for shard := range uint32(shards) {
		index, _, err := store.Position(shard)
		if err != nil {
			n.tb.Fatal(err)
		}
		n.Committer.index[shard] = index
	}
	n.Committer.store, n.store = store, store
	n.cfg.Start++
	n.Committer.ownership = n.cfg.Start // every restart begins a new epoch
	n.cfg.Store = store
	n.cfg.Committer = n.Committer
	n.cfg.Log = slog.New(slog.NewTextHandler(n.Log, nil))
	if h, err = host.New(n.cfg); err != nil {
		n.tb.Fatal(err)
	}
	n.Host, n.running = h, true
	if err := h.Classes().Set(n.dynamic); err != nil {
		n.Stop()
		n.tb.Fatal(err)
	}
	if network, ok := n.cfg.Network.(*Network); ok {
		network.host.Store(h)
	}
	for shard := range uint32(shards) {
		h.Shards().SetOwnership(shard, n.cfg.Start)
	}
}

// Stop shuts the node down gracefully. It does nothing if the node is already stopped.
func (n *Node) Stop() {
	if !n.running {
		return
	}
	n.tb.Helper()
	n.running = false
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	n.Committer.Release()
	n.Committer.ReleaseProofs()
	if err := n.Host.Close(ctx); err != nil {
		n.tb.Errorf("Host.Close() = %v", err)
	}
	n.close()
}

func (n *Node) close() {
	n.tb.Helper()
	n.Committer.close()
	n.calls.Wait()
	if err := n.store.Close(); err != nil {
		n.tb.Errorf("Store.Close() = %v", err)
	}
}

// Crash simulates a crash and restart. Queued batches are lost, and running handlers have no
// further effect. Those handlers must still return: release, if not nil, is called to unblock them.
func (n *Node) Crash(release func()) {
	n.tb.Helper()
	n.Committer.crash()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.Host.Close(ctx) // fails if handlers are still running
	if release != nil {
		release()
	}
	n.close()
	n.start()
}

// Restart stops the node and starts it on the same data.
func (n *Node) Restart() {
	n.tb.Helper()
	n.Stop()
	n.start()
}

// SetClasses replaces the classes that the node has in addition to those of its configuration. They
// are kept across restarts.
func (n *Node) SetClasses(classes map[string]actor.Class) {
	n.tb.Helper()
	n.dynamic = classes
	if err := n.Host.Classes().Set(classes); err != nil {
		n.tb.Fatal(err)
	}
}

// AdvanceEpoch starts a new ownership epoch on all shards, in which batches commit normally.
func (n *Node) AdvanceEpoch() {
	n.Committer.SetOutcome(nil)
	n.Committer.NextOwnership()
	ownership, err := n.Committer.Ownership(actor.ID{})
	if err != nil {
		n.tb.Fatal(err)
	}
	for shard := range uint32(shards) {
		n.Host.Shards().SetOwnership(shard, ownership)
	}
}

// Admin returns the operations on the node's objects. It is valid until the node restarts.
func (n *Node) Admin() *objectadmin.Admin { return objectadmin.New(n.Host, n.store) }

// Store returns the node's store.
func (n *Node) Store() *store.Store { return n.store }

// Target returns the address of the named object. It fails the test if class or name is invalid.
func (n *Node) Target(class, name string) record.Target {
	n.tb.Helper()
	ids, ok := n.Host.IDs(class)
	if !ok {
		n.tb.Fatalf("class %s is not registered", class)
	}
	id, err := ids.Named(name)
	if err != nil {
		n.tb.Fatal(err)
	}
	return record.Target{Class: ids.IDName(), ID: id, Name: name}
}

// Call sends a request and returns the response and the error from [host.Host.Dispatch].
func (n *Node) Call(target record.Target, method, path, body string) (resp *http.Response, err error) {
	resp, _, err = n.StartCall(target, method, path, body).Wait()
	return resp, err
}

// MustCall sends a request and returns the response body. It fails the test unless the status is
// 200.
func (n *Node) MustCall(target record.Target, method, path, body string) string {
	n.tb.Helper()
	call := n.StartCall(target, method, path, body)
	if err := call.Err(); err != nil {
		n.tb.Fatalf("%s %s: %v", method, path, err)
	}
	status, data := call.Received()
	if status != http.StatusOK {
		n.tb.Fatalf("%s %s = %d %s, want 200", method, path, status, data)
	}
	return data
}

// ObjectCount returns the number of objects in the state store.
func (n *Node) ObjectCount() int {
	n.tb.Helper()
	total := 0
	for shard := range uint32(shards) {
		err := n.store.Objects(shard, actor.ID{}, func(actor.ID, store.ObjectRecord) bool { total++; return true })
		if err != nil {
			n.tb.Fatal(err)
		}
	}
	return total
}

// errAborted reports a response that was aborted after its headers were sent.
var errAborted = errors.New("hosttest: response aborted")

// Call is an asynchronous request to an object.
type Call struct {
	recorder *httptest.ResponseRecorder
	done     chan struct{}
	err      error // valid once done is closed
}

// StartCall sends a request without waiting for the response.
func (n *Node) StartCall(target record.Target, method, path, body string) *Call {
	return n.StartRequest(target, httptest.NewRequestWithContext(context.Background(), method, path, strings.NewReader(body)))
}

// StartRequest is like StartCall but sends r. Canceling r's context disconnects the client.
func (n *Node) StartRequest(target record.Target, r *http.Request) *Call {
	c := &Call{recorder: httptest.NewRecorder(), done: make(chan struct{})}
	n.calls.Go(func() {
		defer close(c.done)
		defer func() {
			if p := recover(); p == http.ErrAbortHandler { //nolint:errorlint // net/http compares by identity
				c.err = errAborted
			} else if p != nil {
				panic(p)
			}
		}()
		c.err = n.Host.Dispatch(c.recorder, r, target, actor.SocketID{})
	})
	return c
}

// Done reports whether the request has finished.
func (c *Call) Done() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// Received returns the response so far. The status is 0 until the headers arrive. Call it only
// after Wait or, in a synctest bubble, after synctest.Wait.
func (c *Call) Received() (status int, body string) {
	if !c.recorder.Flushed && !c.Done() {
		return 0, ""
	}
	return c.recorder.Code, c.recorder.Body.String()
}

// Wait waits for the request to finish and returns the response, a copy of its body, and the error
// from [host.Host.Dispatch].
func (c *Call) Wait() (resp *http.Response, body string, err error) {
	<-c.done
	return c.recorder.Result(), c.recorder.Body.String(), c.err
}

// Err waits for the request to finish and returns its error.
func (c *Call) Err() error {
	<-c.done
	return c.err
}

// LogBuffer collects log output. It is safe for concurrent use.
type LogBuffer struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *LogBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// String returns the output so far.
func (l *LogBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Network is a simulated cluster for host.Config.Network. The zero value has a single node.
type Network struct {
	// Router routes to objects on all nodes. Set it before the first request. If it is nil, all
	// objects are local.
	Router record.Router
	// IsGone reports whether a disconnected gateway is permanently gone. A nil IsGone always means yes.
	IsGone func(start uint64) bool

	host atomic.Pointer[host.Host] // replaced on every restart
}

func (n *Network) router() record.Router {
	if n.Router != nil {
		return n.Router
	}
	return n.host.Load()
}

// Dispatch implements record.Router.
func (n *Network) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return n.router().Dispatch(w, r, target, socket)
}

// Message implements record.Router.
func (n *Network) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	return n.router().Message(ctx, object, socket, number, m)
}

// SocketClosed implements record.Router.
func (n *Network) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	n.router().SocketClosed(object, socket, info, cause)
}

// GatewayOver implements record.Network.
func (n *Network) GatewayOver(start uint64) bool { return n.IsGone == nil || n.IsGone(start) }
