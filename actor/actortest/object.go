package actortest

import (
	"context"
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
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Object is one object in a test of its class: on a node that has no other and no
// network. In a testing/synctest bubble time flies, so that alarms ring when the test
// sleeps.
type Object struct {
	node   *Node
	target record.Target
	door   *Gateway    // of the sockets since the node's last start; nil: there was none
	lost   atomic.Bool // a batch was lost: the next call needs a new owner

	callers atomic.Uint64 // objects that have called, as CallAsObject pretends
}

// objectClass is the name of the class of an object that is alone.
const objectClass = "Object"

// callerStart is the start number of the node from which they seem to call.
const callerStart = 1 << 40

// NewObject starts a node with one object of a class. The test's end stops it. Whatever
// else the object talks to is in others; nil: there are none.
func NewObject(tb testing.TB, class actor.Class, others map[string]actor.Class) *Object {
	tb.Helper()
	classes := map[string]actor.Class{objectClass: class}
	maps.Copy(classes, others)
	n := New(tb, host.Config{Classes: classes})
	return &Object{node: n, target: n.Target(objectClass, "a")}
}

// Call makes a request and returns status and body of the answer. The error says
// what is known of a call without one.
func (o *Object) Call(method, path, body string) (status int, answer string, err error) {
	return o.call(httptest.NewRequestWithContext(context.Background(), method, path, strings.NewReader(body)))
}

func (o *Object) call(r *http.Request) (status int, answer string, err error) {
	if o.lost.Swap(false) {
		o.node.renew()
	}
	resp, answer, err := o.node.StartRequest(o.target, r).Wait()
	if err != nil {
		return 0, "", err
	}
	return resp.StatusCode, answer, nil
}

// CallAsObject is Call as another object makes it, which may call what is for objects only.
func (o *Object) CallAsObject(method, path, body string) (status int, answer string, err error) {
	place := callorder.Position{Start: callerStart, Stub: o.callers.Add(1), Number: 1, Base: 1}
	ctx := callorder.WithPosition(context.Background(), func() callorder.Position { return place })
	return o.call(httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body)))
}

// Dial opens a socket; the object must accept it. It ends with Evict and Crash.
func (o *Object) Dial(path string) *Socket {
	o.node.tb.Helper()
	if o.door == nil || o.door.start != record.ClientGateway(o.node.cfg.Start) {
		o.door = o.node.NewGateway()
	}
	return o.door.Dial(o.target, path)
}

// Evict ends the object's life in memory, as idleness and the stop of a node do. The
// next event begins another one.
func (o *Object) Evict() {
	o.node.tb.Helper()
	o.node.Restart()
}

// Crash ends the object's node. What was not durable is lost.
func (o *Object) Crash() {
	o.node.tb.Helper()
	o.node.Crash(nil)
}

// Upgrade ends the object's life in memory and goes on with other code on the same
// storage, as a new program does: that is how a class's Migrate is tested.
func (o *Object) Upgrade(class actor.Class) {
	o.node.tb.Helper()
	o.node.cfg.Classes[objectClass] = class
	o.node.Restart()
}

// LoseNextBatch loses the next batch that the object writes, as a failing owner may:
// nothing of it takes effect, and its caller gets [actor.ErrOutcomeUnknown].
func (o *Object) LoseNextBatch() {
	o.node.Committer.SetOutcome(func(*PendingCommit) CommitOutcome {
		if o.lost.Swap(true) {
			return Reject // it was written on top of the lost one
		}
		return UnknownDropped
	})
}

// Stored returns what is durable, by key: JSON as text, other values as they are.
func (o *Object) Stored() map[string]string {
	o.node.tb.Helper()
	all := make(map[string]string)
	err := o.node.store.List(o.target.ID, store.Range{}, func(key string, value []byte) bool {
		all[key] = string(value[1:]) // behind the mark of its encoding
		return true
	})
	if err != nil {
		o.node.tb.Fatal(err)
	}
	return all
}

// Alarm returns when the object is to be woken; ok is false if it has no alarm.
func (o *Object) Alarm() (at time.Time, ok bool) {
	o.node.tb.Helper()
	record, ok, err := o.node.store.Alarm(o.target.ID)
	if err != nil {
		o.node.tb.Fatal(err)
	}
	return time.UnixMilli(record.Due), ok
}

// renew gives the node new ownerships, as an owner gets after a batch was lost.
func (n *Node) renew() {
	n.Committer.SetOutcome(nil)
	n.Committer.NextOwnership()
	ownership, _ := n.Committer.Ownership(actor.ID{}) // the committer's own word is no error
	for shard := range uint32(shards) {
		n.Host.Shards().SetOwnership(shard, ownership)
	}
}
