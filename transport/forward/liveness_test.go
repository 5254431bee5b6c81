package forward

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// freezablePeer is a Router whose peer can be frozen like a stopped process: its connections accept
// data but never respond.
type freezablePeer struct {
	*Router

	owners *fixedResolver
	here   *funcLocal // this node's own objects
	target record.Target
	frozen atomic.Bool
	sent   atomic.Int64 // requests received while frozen
}

func newFreezablePeer(t *testing.T) *freezablePeer {
	t.Helper()
	f := &freezablePeer{}
	peers := NewClient(func(ctx context.Context, _ string) (net.Conn, error) {
		if f.frozen.Load() {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		}
		mine, theirs := net.Pipe()
		go f.serve(theirs)
		return mine, nil
	})
	t.Cleanup(peers.Close)
	ids := record.NewIDSource([]byte("secret"), "C")
	id, err := ids.Named("x")
	if err != nil {
		t.Fatal(err)
	}
	f.target, f.here = record.Target{Class: "C", ID: id, Name: "x"}, &funcLocal{ids: ids}
	f.owners = &fixedResolver{owner: link.ShardOwner{Node: "b"}, ok: true, changed: make(chan struct{})}
	f.Router = NewRouter(Config{Local: f.here, Resolver: f.owners, Client: peers})
	f.useHints(f.owners)
	return f
}

func (f *freezablePeer) serve(conn net.Conn) {
	defer conn.Close()
	for r := bufio.NewReader(conn); ; {
		req, err := http.ReadRequest(r)
		if err != nil {
			return
		}
		switch {
		case !f.frozen.Load():
			time.Sleep(time.Millisecond)
			io.WriteString(conn, plainResponse)
		case req.Method != http.MethodOptions:
			f.sent.Add(1)
		}
	}
}

// call sends a request with a one-minute timeout.
func (f *freezablePeer) call() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return f.Dispatch(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", "/", nil), f.target, actor.SocketID{})
}

// freeze fills the connection pool and then freezes the peer.
func (f *freezablePeer) freeze(t *testing.T, conns int) {
	t.Helper()
	var calling sync.WaitGroup
	for range conns {
		calling.Go(func() {
			if err := f.call(); err != nil {
				t.Error(err)
			}
		})
	}
	calling.Wait()
	f.frozen.Store(true)
}

// Only the first requests reach a frozen owner and get an unknown outcome. Later ones wait for the
// new owner.
func TestRequestsAvoidFrozenOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFreezablePeer(t)
		var ran, unknown atomic.Int64
		f.here.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			ran.Add(1)
			return nil
		}
		f.freeze(t, 50)
		const failover, calls = time.Second, 100
		began := time.Now()
		time.AfterFunc(failover, func() { f.owners.set(link.ShardOwner{Node: "a", Local: true}, true) })
		var calling sync.WaitGroup
		for range calls {
			calling.Go(func() {
				err := f.call()
				switch {
				case errors.Is(err, actor.ErrOutcomeUnknown):
					unknown.Add(1)
				case err != nil:
					t.Errorf("call = %v, want it to run or to be unknown", err)
				}
				if took := time.Since(began); took < failover || took > failover+ownerCheckInterval {
					t.Errorf("a call ended %v after the node stopped, want %v to %v", took, failover, failover+ownerCheckInterval)
				}
			})
			time.Sleep(failover / calls)
		}
		calling.Wait()
		sent, most := f.sent.Load(), int64(calls*probeWait/failover)
		if sent > most || unknown.Load() != sent || ran.Load() != calls-sent {
			t.Errorf("%d calls were sent to the node that was frozen, %d are unknown and %d ran at the new owner, want at most "+
				"%d, the same and the rest",
				sent, unknown.Load(), ran.Load(), most)
		}
	})
}

// When the router tries the shard's replicas in turn, it sends no request to a frozen one.
func TestRetriesAvoidFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFreezablePeer(t)
		f.owners.holders = []string{"b"}
		f.freeze(t, 5)
		time.Sleep(time.Minute)
		f.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
		ready := time.Now().Add(time.Second)
		f.here.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			if time.Now().Before(ready) {
				return actor.ErrNotOwner
			}
			return nil
		}
		err := f.call()
		if late := time.Since(ready); err != nil || f.sent.Load() != 0 || late > 2*probeWait {
			t.Errorf("call = %v, %v after its owner was ready, sent %d times to a node that is frozen; want a response within %v, never",
				err, late, f.sent.Load(), 2*probeWait)
		}
	})
}

func TestSlowNodeStillGetsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.there.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			if r.Method == http.MethodPost {
				time.Sleep(time.Minute)
			}
			return nil
		}
		var slow sync.WaitGroup
		slow.Go(func() {
			if _, err := h.call(httptest.NewRequest("POST", "/", nil)); err != nil {
				t.Errorf("slow call = %v, want a response", err)
			}
		})
		for range 10 {
			time.Sleep(10 * probeWait)
			began := time.Now()
			if _, err := h.call(httptest.NewRequest("GET", "/", nil)); err != nil || time.Since(began) > 0 {
				t.Errorf("call during a slow one = %v after %v, want a response at once", err, time.Since(began))
			}
		}
		slow.Wait()
	})
}

func TestThawedNodeGetsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFreezablePeer(t)
		f.freeze(t, 5)
		time.Sleep(time.Minute)
		const frozen = 3 * time.Second
		var lost sync.WaitGroup
		lost.Go(func() {
			if err := f.call(); !errors.Is(err, actor.ErrOutcomeUnknown) {
				t.Errorf("call to a node that is frozen = %v, want ErrOutcomeUnknown: it has not been probed yet", err)
			}
		})
		time.Sleep(2 * probeWait)
		time.AfterFunc(frozen, func() { f.frozen.Store(false) })
		began := time.Now()
		err := f.call()
		if took := time.Since(began); err != nil || took < frozen || took > frozen+probeTimeout+2*link.OwnerPause {
			t.Errorf("call = %v after %v, want a response when the node resumes, after %v", err, took, frozen)
		}
		f.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
		lost.Wait()
	})
}
