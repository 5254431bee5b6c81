package actortest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Node is an in-memory node that owns all objects.
type Node struct {
	tb      testing.TB
	host    *hosttest.Node
	classes map[string]actor.Class
	gateway *hosttest.Gateway // created by the first Dial after each restart
	lost    atomic.Bool       // a batch was lost; the next request needs a new ownership epoch
	callers atomic.Uint64     // last stub ID used by CallAsObject
}

// NewNode starts a node with the given classes. It stops when the test ends.
func NewNode(tb testing.TB, classes map[string]actor.Class) *Node {
	tb.Helper()
	n := &Node{tb: tb, host: hosttest.New(tb, host.Config{}), classes: maps.Clone(classes)}
	n.host.SetClasses(n.classes)
	return n
}

// Object returns the object with the given class and name. It fails the test if either is invalid.
func (n *Node) Object(class, name string) *Object {
	n.tb.Helper()
	return &Object{node: n, class: class, target: n.host.Target(class, name)}
}

// Object is a durable object under test. To fire its alarms or timers, or to wait for its durable
// calls, run the test in a [testing/synctest] bubble and sleep until they are due. The methods that
// simulate a failure or a restart affect all objects of its node.
type Object struct {
	node     *Node
	class    string
	target   record.Target
	identity actor.Identity
}

const objectClass = "Object"

// callerStart is the start number of the fictitious node that CallAsObject calls from.
const callerStart = 1 << 40

// NewObject starts a node with one object of the given class. The node stops when the test ends.
// The map others holds any further classes that the object calls, and may be nil. The object's
// class is named "Object", so use [NewNode] if other objects call it back.
func NewObject(tb testing.TB, class actor.Class, others map[string]actor.Class) *Object {
	tb.Helper()
	classes := map[string]actor.Class{}
	maps.Copy(classes, others)
	classes[objectClass] = class
	return NewNode(tb, classes).Object(objectClass, "a")
}

// ID returns the object's ID.
func (o *Object) ID() actor.ID { return o.target.ID }

// SetIdentity sets the client of later calls and sockets. The initial client is anonymous.
func (o *Object) SetIdentity(id actor.Identity) { o.identity = id }

// Call sends a request and returns the status and body of the response. If there is no response,
// the error tells whether the request was rejected or its outcome is unknown.
func (o *Object) Call(method, path, body string) (status int, response string, err error) {
	return o.call(httptest.NewRequestWithContext(context.Background(), method, path, strings.NewReader(body)))
}

func (o *Object) call(r *http.Request) (status int, response string, err error) {
	if o.node.lost.Swap(false) {
		o.node.host.AdvanceEpoch()
	}
	resp, response, err := o.node.host.StartRequest(o.target, r.WithContext(actor.WithIdentity(r.Context(), o.identity))).Wait()
	if err != nil {
		return 0, "", err
	}
	return resp.StatusCode, response, nil
}

// CallAsObject is like Call, but the request appears to come from another object and so may reach
// internal classes and methods.
func (o *Object) CallAsObject(method, path, body string) (status int, response string, err error) {
	position := callorder.Position{Start: callerStart, Stub: o.node.callers.Add(1), Number: 1, Base: 1}
	ctx := callorder.WithPosition(context.Background(), func() callorder.Position { return position })
	return o.call(httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body)))
}

// Dial opens a socket. It fails the test if the object does not accept. The socket survives Move,
// Failover and Reload, but not Evict, Crash or Upgrade.
func (o *Object) Dial(path string) *Socket {
	o.node.tb.Helper()
	if o.node.gateway == nil {
		o.node.gateway = o.node.host.NewGateway()
	}
	o.node.gateway.SetIdentity(o.identity)
	return &Socket{socket: o.node.gateway.Dial(o.target, path)}
}

// DialSession is like Dial for a client with a session, such as one of the client libraries.
func (o *Object) DialSession(path string) *Socket {
	o.node.tb.Helper()
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	return o.Resume(&Socket{path: path + separator + actor.SessionParameter + "=" + rand.Text()})
}

// Resume continues the session of a socket from DialSession on a new connection, and returns that. Like a
// plain WebSocket client, it does not get the publications that it has missed.
func (o *Object) Resume(s *Socket) *Socket {
	o.node.tb.Helper()
	if s.path == "" {
		o.node.tb.Fatal("Resume needs a socket from DialSession")
	}
	next := o.Dial(s.path)
	next.path = s.path
	return next
}

// Evict deactivates the object, as an idle timeout or a shutdown would. The next event activates it
// again.
func (o *Object) Evict() {
	o.node.tb.Helper()
	o.node.host.Restart()
	o.node.gateway = nil
}

// Crash crashes and restarts the object's node. Uncommitted writes are lost.
func (o *Object) Crash() {
	o.node.tb.Helper()
	o.node.host.Crash(nil)
	o.node.gateway = nil
}

// Upgrade replaces the object's class and restarts it on the same storage. Use it to test
// migrations.
func (o *Object) Upgrade(class actor.Class) {
	o.node.tb.Helper()
	o.node.host.Stop()
	o.setClass(class)
	o.Evict()
}

func (o *Object) setClass(class actor.Class) {
	o.node.tb.Helper()
	o.node.classes[o.class] = class
	o.node.host.SetClasses(o.node.classes)
}

// Move simulates a drain or rebalance. BeforeDeactivate runs, and the object is constructed again if
// it has open sockets.
func (o *Object) Move() {
	o.node.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	o.node.host.Host.Shards().Leave(ctx, hosttest.ShardOf(o.target.ID))
	o.node.host.Committer.Flush()
	o.Failover()
}

// Failover simulates the loss of the owner while the gateway survives. It is like Move, but
// BeforeDeactivate does not run.
func (o *Object) Failover() {
	o.node.tb.Helper()
	o.node.host.AdvanceEpoch()
	if o.node.gateway == nil {
		return
	}
	if err := o.node.gateway.Attach(); err != nil {
		o.node.tb.Fatal(err)
	}
}

// Reload simulates a deployment: it replaces the object's class while the node keeps running.
func (o *Object) Reload(class actor.Class) {
	o.node.tb.Helper()
	o.setClass(class)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := o.node.host.Host.Reload(ctx, o.class, func(actor.ID) bool { return true }); err != nil {
		o.node.tb.Fatal(err)
	}
}

// LoseNextBatch drops the next batch of writes of any object on the node, as a failover might. The request
// that made the writes fails with [actor.ErrOutcomeUnknown].
func (o *Object) LoseNextBatch() {
	o.node.host.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome {
		if o.node.lost.Swap(true) {
			return hosttest.Reject // later batches depend on the lost one
		}
		return hosttest.UnknownDropped
	})
}

// Stored returns the object's committed keys and values. JSON values are returned as JSON text.
func (o *Object) Stored() map[string]string {
	o.node.tb.Helper()
	all := make(map[string]string)
	err := o.node.host.Store().List(o.target.ID, store.Range{To: record.ChannelKeys, HasTo: true}, func(key string, value []byte) bool {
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
	record, ok, err := o.node.host.Store().Alarm(o.target.ID)
	if err != nil {
		o.node.tb.Fatal(err)
	}
	return time.UnixMilli(record.Due), ok
}

// Schedules returns the object's committed named alarms, in the order of their names.
func (o *Object) Schedules() (alarms []actor.NamedAlarm) {
	o.node.tb.Helper()
	for _, c := range o.stored(record.JobAlarm) {
		alarms = append(alarms, actor.NamedAlarm{DurableCall: c.DurableCall, Name: c.Alarm, Time: time.UnixMilli(c.Time)})
	}
	return alarms
}

// Pending returns the durable calls that the object has sent and that have no outcome yet.
func (o *Object) Pending() (calls []actor.DurableCall) {
	o.node.tb.Helper()
	for _, c := range o.stored(record.JobCall) {
		calls = append(calls, c.DurableCall)
	}
	return calls
}

// DeadLetters returns the object's failed durable calls and named alarms that no failure method has handled.
func (o *Object) DeadLetters() (failures []actor.Failure[json.RawMessage]) {
	o.node.tb.Helper()
	for _, c := range o.stored(record.JobDead) {
		failures = append(failures, c.Report())
	}
	return failures
}

func (o *Object) stored(kind record.JobKind) (calls []record.StoredCall) {
	o.node.tb.Helper()
	err := o.node.host.Host.Calls().Visit(o.target.ID, "", func(c record.StoredCall) bool {
		if c.Job.Key.Kind() == kind {
			calls = append(calls, c)
		}
		return true
	})
	if err != nil {
		o.node.tb.Fatal(err)
	}
	return calls
}
