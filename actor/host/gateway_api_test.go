package host_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// closeRecorder is a class that accepts sockets and records their closes.
type closeRecorder struct {
	mu   sync.Mutex
	ends []string
}

func (l *closeRecorder) class() actor.Class {
	return behavior{
		serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/count" {
				all, _ := s.Sockets(r.Context(), "")
				fmt.Fprint(w, len(all))
				return
			}
			if _, err := s.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
				fail(w, err)
			}
		},
		closed: func(_ context.Context, _ actor.State, _ actor.Socket, info actor.CloseInfo) error {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ends = append(l.ends, fmt.Sprint(info.Code))
			return nil
		},
	}.class()
}

func (l *closeRecorder) received() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.ends)
}

// The sockets of a disconnected gateway stay open until the gateway is declared dead. The object
// then gets one close event per socket, even if it was hibernating.
func TestSocketsOfAMissingGateway(t *testing.T) {
	var over atomic.Bool
	l := new(closeRecorder)
	cfg := host.Config{
		Classes: map[string]actor.Class{"Thing": l.class()},
		Network: &hosttest.Network{IsGone: func(uint64) bool { return over.Load() }},
	}
	inBubbleWith(t, cfg, func(b *testNode) {
		g := b.NewGateway()
		first, second := g.Dial(b.thing, "/"), g.Dial(b.thing, "/")
		start := first.ID().Gateway()
		b.Host.Sockets().RemoveGateway(start, g)
		time.Sleep(10 * time.Second)
		if got := b.get("/count"); got != "2" {
			t.Errorf("%s sockets while their gateway is missing, want 2", got)
		}
		time.Sleep(10 * time.Minute)
		if got := b.get("/count"); got != "2" { // loaded again
			t.Errorf("%s sockets after the object was loaded, want 2", got)
		}
		b.Host.Sockets().AddGateway(start, g)
		second.Close(actor.CloseInfo{Code: 4000}, nil)
		synctest.Wait()
		if got := l.received(); !slices.Equal(got, []string{"4000"}) {
			t.Errorf("the object received %q, want 4000", got)
		}
		b.Host.Sockets().RemoveGateway(start, g)
		over.Store(true)
		time.Sleep(2 * time.Second)
		if got := l.received(); !slices.Equal(got, []string{"4000", "1006"}) {
			t.Errorf("the object received %q, want 4000 and 1006", got)
		}
		if got := b.get("/count"); got != "0" {
			t.Errorf("%s sockets after their gateway was over, want 0", got)
		}
	})
}

// A close event that is lost while the object loads is delivered to the next activation.
func TestCloseThatIsLostDuringALoad(t *testing.T) {
	var asked func()
	l := new(closeRecorder)
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": l.class()}, Network: &hosttest.Network{IsGone: func(uint64) bool {
		asked()
		return false
	}}}
	inBubbleWith(t, cfg, func(b *testNode) {
		asked = func() {}
		g := b.NewGateway()
		socket := g.Dial(b.thing, "/").ID()
		time.Sleep(10 * time.Minute) // it leaves memory
		b.Host.Sockets().RemoveGateway(socket.Gateway(), g)
		asked = sync.OnceFunc(func() { b.Host.DeferClose(b.thing.ID, socket, actor.CloseInfo{Code: 4000}) })
		b.get("/count")
		time.Sleep(10 * time.Minute)
		if got := b.get("/count"); got != "0" || !slices.Equal(l.received(), []string{"4000"}) {
			t.Errorf("%s sockets, the object received %q, want none, and 4000", got, l.received())
		}
	})
}

// Removing a replaced gateway leaves its replacement registered.
func TestGatewayThatWasReplacedIsRemoved(t *testing.T) {
	l := new(closeRecorder)
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": l.class()}}, func(b *testNode) {
		old := b.NewGateway()
		socket := old.Dial(b.thing, "/")
		now := b.NewGateway() // with the same start number
		b.Host.Sockets().RemoveGateway(socket.ID().Gateway(), old)
		now.Dial(b.thing, "/")
		time.Sleep(10 * time.Second)
		if got := l.received(); len(got) > 0 {
			t.Errorf("the object received %q, want nothing", got)
		}
	})
}

// A socket is not accepted if its gateway has disconnected.
func TestAcceptForAMissingGateway(t *testing.T) {
	l := new(closeRecorder)
	cfg := host.Config{
		Classes: map[string]actor.Class{"Thing": l.class()},
		Network: &hosttest.Network{IsGone: func(uint64) bool { return false }},
	}
	inBubbleWith(t, cfg, func(b *testNode) {
		g := b.NewGateway()
		b.Host.Sockets().RemoveGateway(g.Dial(b.thing, "/").ID().Gateway(), g)
		_, call := g.StartDial(b.thing, "/", nil)
		if err := call.Err(); err != nil {
			t.Fatal(err)
		}
		if status, body := call.Received(); status != http.StatusInternalServerError {
			t.Errorf("the object responded %d %q, want the error of AcceptSocket", status, body)
		}
		if got := b.get("/count"); got != "1" {
			t.Errorf("%s sockets, want 1", got)
		}
	})
}

// A message from an unknown socket closes that socket.
func TestMessageOfAnUnknownSocket(t *testing.T) {
	l := new(closeRecorder)
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": l.class()}}, func(b *testNode) {
		g := b.NewGateway()
		socket := g.Dial(b.thing, "/")
		b.Host.SocketClosed(b.thing.ID, socket.ID(), actor.CloseInfo{Code: 1006}, nil)
		synctest.Wait()
		if err := socket.SendNumber(1, actor.Message{Kind: actor.Text, Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if info, ok := socket.Closed(); !ok || info.Code != 1012 {
			t.Errorf("Closed() = %v, %v, want 1012", info, ok)
		}
	})
}

// FrameGone comes when the close is durable, not before.
func TestCloseIsAcknowledgedWhenItIsDurable(t *testing.T) {
	l := new(closeRecorder)
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": l.class()}}, func(b *testNode) {
		g := b.NewGateway()
		socket := g.Dial(b.thing, "/")
		gone := func() (n int) {
			for _, f := range g.Frames() {
				if f.Kind == record.FrameGone && f.Socket == socket.ID() {
					n++
				}
			}
			return n
		}
		closing := record.InboundClose{
			Object: b.thing.ID, Socket: socket.ID(), Info: actor.CloseInfo{Code: 1006}, Lost: func(err error) { t.Error(err) },
		}
		b.Committer.Hold()
		if err := b.Host.Sockets().CloseSocket(closing); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if gone() != 0 {
			t.Error("FrameGone came before the close was durable")
		}
		b.Committer.Release()
		synctest.Wait()
		if gone() != 1 {
			t.Errorf("FrameGone came %d times, want once", gone())
		}
		// Closing a socket that the object no longer knows is acknowledged too.
		if err := b.Host.Sockets().CloseSocket(closing); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if gone() != 2 || len(l.received()) != 1 {
			t.Errorf("redelivered: FrameGone came %d times, the object received %q, want 2 and one close", gone(), l.received())
		}
		b.Committer.FailOwnership(actor.ErrNotOwner)
		if err := b.Host.Sockets().CloseSocket(closing); err == nil {
			t.Error("CloseSocket without the ownership = nil, want an error")
		}
	})
}

// The response to Attach lists the sockets unknown to the object. It is sent after earlier frames
// and after an ownership proof.
func TestAttach(t *testing.T) {
	l := new(closeRecorder)
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": l.class()}}, func(b *testNode) {
		g := b.NewGateway()
		socket := g.Dial(b.thing, "/")
		start := socket.ID().Gateway()
		unknown := record.NewSocketID(start, 99)
		attach := func(object actor.ID) []record.Frame {
			t.Helper()
			before := len(g.Frames())
			if err := b.Host.Sockets().Attach(object, start, []actor.SocketID{socket.ID(), unknown}, 0); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			return g.Frames()[before:]
		}
		want := func(when string, got []record.Frame, gone ...actor.SocketID) {
			t.Helper()
			if len(got) != 1 || got[0].Kind != record.FrameAttached || !slices.Equal(got[0].Except, gone) {
				t.Errorf("%s: Attach gave %+v, want FrameAttached without %v", when, got, gone)
			}
		}
		want("in memory", attach(b.thing.ID), unknown)
		time.Sleep(10 * time.Minute)
		want("hibernated", attach(b.thing.ID), unknown)
		want("an object without a record", attach(b.Target("Thing", "other").ID), socket.ID(), unknown)
		b.Committer.FailProofs(actor.ErrNotOwner)
		if got := attach(b.thing.ID); len(got) > 0 {
			t.Errorf("without a proof Attach gave %+v, want nothing", got)
		}
		if got := attach(b.Target("Thing", "other").ID); len(got) > 0 {
			t.Errorf("without a proof, and without a record, Attach gave %+v, want nothing", got)
		}
		b.Committer.FailProofs(nil)
	})
}

// attachingGateway implements record.ReattachingGateway.
type attachingGateway struct{ *hosttest.Gateway }

func (attachingGateway) OwnershipEnded(func(actor.ID) bool) {}

// Attach must not replay the FrameOpen of a closed socket. The gateway would respond by closing the
// socket and attaching again, in an endless loop.
func TestAttachOpensNoSocketThatHasEnded(t *testing.T) {
	l := new(closeRecorder)
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": l.class()}, Network: new(hosttest.Network)}, func(b *testNode) {
		g := b.NewGateway()
		b.Host.Sockets().AddGateway(g.ID(), attachingGateway{g})
		socket := g.Dial(b.thing, "/")
		attach := func() []record.FrameKind {
			t.Helper()
			before := len(g.Frames())
			if err := b.Host.Sockets().Attach(b.thing.ID, g.ID(), []actor.SocketID{socket.ID()}, 0); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			var kinds []record.FrameKind
			for _, f := range g.Frames()[before:] {
				kinds = append(kinds, f.Kind)
			}
			return kinds
		}
		if got, want := attach(), []record.FrameKind{record.FrameAttached, record.FrameOpen}; !slices.Equal(got, want) {
			t.Errorf("Attach with an open socket gave kinds %v, want %v", got, want)
		}
		closing := record.InboundClose{
			Object: b.thing.ID, Socket: socket.ID(), Info: actor.CloseInfo{Code: 1006}, Lost: func(err error) { t.Error(err) },
		}
		if err := b.Host.Sockets().CloseSocket(closing); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got, want := attach(), []record.FrameKind{record.FrameAttached}; !slices.Equal(got, want) {
			t.Errorf("Attach with a socket that has ended gave kinds %v, want %v", got, want)
		}
	})
}

// A socket is not reported as gone until its close has committed.
func TestAttachHidesUncommittedClose(t *testing.T) {
	class := behavior{
		serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
			sockets, err := s.Sockets(r.Context(), "")
			switch r.URL.Path {
			case "/count":
				fmt.Fprint(w, len(sockets))
			case "/write":
				err = s.Storage().Put(r.Context(), "k", nil)
			case "/kick":
				err = sockets[0].Close(r.Context(), 4000, "kicked")
			default:
				_, err = s.AcceptSocket(w, r, actor.SocketOptions{})
			}
			if err != nil {
				t.Error(err)
			}
		},
	}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}}, func(b *testNode) {
		g := b.NewGateway()
		socket := g.Dial(b.thing, "/")
		b.Committer.Hold()
		b.begin("/write", "")
		if err := b.Host.Sockets().Attach(b.thing.ID, socket.ID().Gateway(), []actor.SocketID{socket.ID()}, 0); err != nil {
			t.Fatal(err)
		}
		b.begin("/kick", "")
		b.Committer.Step(1) // commit the write that Attach waits for, but not the socket close
		synctest.Wait()
		attached := false
		for _, f := range g.Frames() {
			if f.Kind == record.FrameAttached {
				attached = true
				if len(f.Except) > 0 {
					t.Errorf("attached without %v, whose close is not committed", f.Except)
				}
			}
		}
		if !attached {
			t.Error("not attached")
		}
		b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return hosttest.UnknownDropped })
		b.Committer.Release()
		synctest.Wait()
		b.Committer.SetOutcome(nil)
		b.Committer.NextOwnership()
		if count := b.get("/count"); count != "1" {
			t.Errorf("after the close was lost the object has %s sockets, want 1", count)
		}
	})
}

// An undelivered close event is kept only while this node owns the object.
func TestUndeliveredClosesEndWithOwnership(t *testing.T) {
	l := new(closeRecorder)
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": l.class()}}, func(b *testNode) {
		const objects = 20
		g := b.NewGateway()
		lose := func(round string) {
			t.Helper()
			var sockets []*hosttest.Socket
			for i := range objects {
				sockets = append(sockets, g.Dial(b.Target("Thing", fmt.Sprint(round, i)), "/"))
			}
			b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return hosttest.UnknownDropped })
			for _, socket := range sockets {
				socket.Close(actor.CloseInfo{Code: 1006}, nil)
			}
			synctest.Wait()
			b.Committer.SetOutcome(nil)
			b.Committer.NextOwnership()
			if got := b.Host.UndeliveredCloses(); got != objects {
				t.Errorf("after %d lost closes %d are undelivered", objects, got)
			}
		}
		lose("a")
		for i := range objects {
			g.Dial(b.Target("Thing", fmt.Sprint("a", i)), "/")
		}
		if got := b.Host.UndeliveredCloses(); got != 0 {
			t.Errorf("after the objects were loaded %d are undelivered, want none", got)
		}
		lose("b")
		b.Committer.FailOwnership(actor.ErrNotOwner)
		for i := range objects {
			b.Host.Shards().SetOwnership(b.Host.Shard(b.Target("Thing", fmt.Sprint("b", i)).ID), 0)
		}
		if got := b.Host.UndeliveredCloses(); got != 0 {
			t.Errorf("after another node got the objects %d are undelivered, want none", got)
		}
		b.Host.SocketClosed(b.thing.ID, record.NewSocketID(g.ID(), 1), actor.CloseInfo{Code: 1006}, nil)
		if got := b.Host.UndeliveredCloses(); got != 0 {
			t.Errorf("of an object of another node %d are undelivered, want none", got)
		}
		b.Committer.FailOwnership(nil)
	})
}
