package actortest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Object is a durable object under test, running on its own in-memory node. To fire its alarm or
// timers, run the test in a [testing/synctest] bubble and sleep until they are due.
type Object struct {
	node    *Node
	target  record.Target
	gateway *Gateway    // created by the first Dial after each restart
	lost    atomic.Bool // a batch was lost; the next request needs a new ownership epoch

	callers  atomic.Uint64 // last stub ID used by CallAsObject
	identity actor.Identity
}

const objectClass = "Object"

// callerStart is the start number of the fictitious node that CallAsObject calls from.
const callerStart = 1 << 40

// NewObject starts a node with one object of the given class. The node stops when the test ends.
// The map others holds any further classes that the object calls, and may be nil.
func NewObject(tb testing.TB, class actor.Class, others map[string]actor.Class) *Object {
	tb.Helper()
	n := newNode(tb, host.Config{Classes: others}, map[string]actor.Class{objectClass: class})
	return &Object{node: n, target: n.Target(objectClass, "a")}
}

// SetIdentity sets the client of later calls and sockets. The initial client is anonymous.
func (o *Object) SetIdentity(id actor.Identity) { o.identity = id }

// Call sends a request and returns the status and body of the response. If there is no response,
// the error tells whether the request was rejected or its outcome is unknown.
func (o *Object) Call(method, path, body string) (status int, response string, err error) {
	return o.call(httptest.NewRequestWithContext(context.Background(), method, path, strings.NewReader(body)))
}

func (o *Object) call(r *http.Request) (status int, response string, err error) {
	if o.lost.Swap(false) {
		o.node.advanceEpoch()
	}
	resp, response, err := o.node.StartRequest(o.target, r.WithContext(actor.WithIdentity(r.Context(), o.identity))).Wait()
	if err != nil {
		return 0, "", err
	}
	return resp.StatusCode, response, nil
}

// CallAsObject is like Call, but the request appears to come from another object and so may reach
// internal classes and methods.
func (o *Object) CallAsObject(method, path, body string) (status int, response string, err error) {
	position := callorder.Position{Start: callerStart, Stub: o.callers.Add(1), Number: 1, Base: 1}
	ctx := callorder.WithPosition(context.Background(), func() callorder.Position { return position })
	return o.call(httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body)))
}

// Dial opens a socket. It fails the test if the object does not accept. The socket survives Move,
// Failover and Reload, but not Evict, Crash or Upgrade.
func (o *Object) Dial(path string) *Socket {
	o.node.tb.Helper()
	if o.gateway == nil || o.gateway.id != record.ClientGateway(o.node.cfg.Start) {
		o.gateway = o.node.NewGateway()
	}
	o.gateway.SetIdentity(o.identity)
	return o.gateway.Dial(o.target, path)
}

// Evict deactivates the object, as an idle timeout or a shutdown would. The next event activates it
// again.
func (o *Object) Evict() {
	o.node.tb.Helper()
	o.node.Restart()
}

// Crash crashes and restarts the object's node. Uncommitted writes are lost.
func (o *Object) Crash() {
	o.node.tb.Helper()
	o.node.Crash(nil)
}

// Upgrade replaces the object's class and restarts it on the same storage. Use it to test
// migrations.
func (o *Object) Upgrade(class actor.Class) {
	o.node.tb.Helper()
	o.node.dynamic[objectClass] = class
	o.node.Restart()
}

// Move simulates a drain or rebalance. BeforeDeactivate runs, and the object is constructed again if
// it has open sockets.
func (o *Object) Move() {
	o.node.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	o.node.Host.Shards().Leave(ctx, shardOf(o.target.ID))
	o.Failover()
}

// Failover simulates the loss of the owner while the gateway survives. It is like Move, but
// BeforeDeactivate does not run.
func (o *Object) Failover() {
	o.node.tb.Helper()
	o.node.advanceEpoch()
	if o.gateway == nil || o.gateway.id != record.ClientGateway(o.node.cfg.Start) {
		return
	}
	if err := o.gateway.attach(o.target.ID); err != nil {
		o.node.tb.Fatal(err)
	}
}

// Reload simulates a deployment: it replaces the object's class while the node keeps running.
func (o *Object) Reload(class actor.Class) {
	o.node.tb.Helper()
	o.node.dynamic[objectClass] = class
	if err := o.node.Host.Classes().Set(o.node.dynamic); err != nil {
		o.node.tb.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := o.node.Host.Reload(ctx, objectClass, func(actor.ID) bool { return true }); err != nil {
		o.node.tb.Fatal(err)
	}
}

// LoseNextBatch drops the object's next batch of writes, as a failover might. The request that made
// the writes fails with [actor.ErrOutcomeUnknown].
func (o *Object) LoseNextBatch() {
	o.node.Committer.SetOutcome(func(*PendingCommit) CommitOutcome {
		if o.lost.Swap(true) {
			return Reject // later batches depend on the lost one
		}
		return UnknownDropped
	})
}

// Stored returns the object's committed keys and values. JSON values are returned as JSON text.
func (o *Object) Stored() map[string]string {
	o.node.tb.Helper()
	all := make(map[string]string)
	err := o.node.store.List(o.target.ID, store.Range{}, func(key string, value []byte) bool {
		all[key] = string(value[1:]) // skip the encoding tag
		return true
	})
	if err != nil {
		o.node.tb.Fatal(err)
	}
	return all
}

// Alarm returns the time of the object's committed alarm, and whether one is set.
func (o *Object) Alarm() (at time.Time, ok bool) {
	o.node.tb.Helper()
	record, ok, err := o.node.store.Alarm(o.target.ID)
	if err != nil {
		o.node.tb.Fatal(err)
	}
	return time.UnixMilli(record.Due), ok
}

func (n *Node) advanceEpoch() {
	n.Committer.SetOutcome(nil)
	n.Committer.NextOwnership()
	ownership, _ := n.Committer.Ownership(actor.ID{}) // an Object never injects ownership errors
	for shard := range uint32(shards) {
		n.Host.Shards().SetOwnership(shard, ownership)
	}
}
