package host_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// An alarm in a fenced activation must not block the next activation.
func TestAlarmOfALostActivationSettles(t *testing.T) {
	dr := newLatch()
	armed := false
	var bb *testNode
	class := behavior{serve: routes{
		"/set": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			return s.Storage().SetAlarm(r.Context(), time.Now().Add(time.Second))
		},
		"/move": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			dr.wait()
			armed = true
			return s.Storage().SetAlarm(r.Context(), time.Now().Add(time.Hour))
		},
		"/ok": func(s actor.State, w http.ResponseWriter, r *http.Request) error { return nil },
	}.serve, alarm: func(context.Context, actor.State, actor.AlarmInfo) error { return nil }}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}}
	cfg.Events.EventDone = func(k events.Kind, _, _ time.Duration) {
		if armed && k == events.Request {
			armed = false
			for sh := range uint32(64) {
				bb.Host.Shards().SetOwnership(sh, 0)
			}
		}
	}
	inBubbleWith(t, cfg, func(b *testNode) {
		bb = b
		b.get("/set")
		b.begin("/move", "")
		advance(2 * time.Second) // the alarm waits in the mailbox
		dr.open()
		synctest.Wait()
		b.Committer.NextOwnership()
		c := b.begin("/ok", "")
		advance(10 * time.Second)
		advance(10 * time.Minute)
		if !c.Done() {
			t.Fatal("wedged")
		}
		if c.Err() != nil {
			t.Error("ok failed:", c.Err())
		}
	})
}

// A lost socket's queued close event is delivered once, even if a handler panics first.
func TestLostSocketIsClosedOnce(t *testing.T) {
	var d traceLog
	first := true
	class := behavior{serve: routes{
		"/accept": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{Tags: []string{r.URL.Query().Get("n")}})
			return err
		},
		"/ok": func(s actor.State, w http.ResponseWriter, r *http.Request) error { return nil },
	}.serve, closed: func(ctx context.Context, s actor.State, socket actor.Socket, info actor.CloseInfo) error {
		d.add("%s", socket.Tags()[0])
		if first {
			first = false
			panic("on purpose")
		}
		return nil
	}}.class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		g.Dial(b.thing, "/accept?n=1")
		g.Dial(b.thing, "/accept?n=2")
		g.Dial(b.thing, "/accept?n=3")
		b.Restart()
		b.get("/ok")
		advance(time.Minute)
		d.want(t, "1 2 3")
	})
}

// A client socket delays eviction, but not indefinitely.
func TestDiallerIsEvictedInTheEnd(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/accept": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{})
			return err
		},
		"/dial": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, _, err := stub(t, s, "callee").Dial(r.Context(), request("GET", "/accept", nil))
			return err
		},
		"/count": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			all, err := s.Sockets(r.Context(), "")
			d.add("sockets=%d", len(all))
			return err
		},
	}.serve, closed: func(ctx context.Context, s actor.State, socket actor.Socket, info actor.CloseInfo) error {
		d.add("closed %d", info.Code)
		return nil
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/dial")
		advance(24 * time.Hour)
		b.MustCall(b.Target("Thing", "callee"), "GET", "/count", "")
		d.want(t, "closed 1006 sockets=0")
	})
}

func TestEvictedDiallerClosesItsSocket(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/accept": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{})
			return err
		},
		"/dial": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, _, err := stub(t, s, "callee").Dial(r.Context(), request("GET", "/accept", nil))
			return err
		},
	}.serve, closed: func(ctx context.Context, s actor.State, socket actor.Socket, info actor.CloseInfo) error {
		d.add("closed %d", info.Code)
		return nil
	}}.class()
	inBubbleWith(t, host.Config{IdleTimeout: 20 * time.Minute, Classes: map[string]actor.Class{"Thing": class}}, func(b *testNode) {
		b.get("/dial")
		advance(24 * time.Hour)
		d.want(t, "closed 1006")
	})
}

// A handler returns while a goroutine that it started is at a yield point. That goroutine must not
// reacquire the input gate.
func TestYieldThatOutlivesItsHandler(t *testing.T) {
	dr := newLatch()
	class := behavior{serve: routes{
		"/go": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			started := make(chan struct{})
			go func() {
				_ = s.Outside(r.Context(), func(context.Context) error { close(started); dr.wait(); return nil })
			}()
			<-started
			return nil
		},
		"/ok": func(s actor.State, w http.ResponseWriter, r *http.Request) error { return nil },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/go")
		dr.open()
		synctest.Wait()
		c := b.begin("/ok", "")
		advance(time.Hour)
		if !c.Done() {
			t.Error("wedged")
		}
	})
}

// Messages of a socket take effect in order, without a gap.
func TestNoMessageTakesEffectAfterALostOne(t *testing.T) {
	var d traceLog
	dr := newLatch()
	class := behavior{serve: routes{
		"/accept": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{})
			return err
		},
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
	}.serve, message: func(ctx context.Context, s actor.State, socket actor.Socket, text string) error {
		if text == "1" {
			_ = dr.outside(ctx, s)
		}
		err := s.Storage().Put(ctx, "m"+text, []byte(text))
		if err == nil {
			d.add("took %s", text)
		}
		return err
	}}.class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		s := g.Dial(b.thing, "/accept")
		_ = s.Send("1")
		_ = s.Send("2")
		synctest.Wait()
		b.begin("/panic", "")
		dr.open()
		synctest.Wait()
		if b.stored("m1") == "-" && b.stored("m2") == "2" {
			t.Error("message 2 took effect though 1 before it was lost")
		}
	})
}

// A new activation does not time out while it waits for the previous activation's commit.
func TestSlowCommitIsNoHandlerTimeout(t *testing.T) {
	class := behavior{serve: routes{
		"/put":   put,
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
		"/ok":    func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		b.begin("/put?key=k", "v")
		b.begin("/panic", "")
		c := b.begin("/ok", "")
		advance(31 * time.Second)
		if c.Done() {
			t.Error("call that never began:", c.Err())
		}
		b.Committer.Release()
		synctest.Wait()
	})
}

// A request must not be reported as rejected once a client has seen a frame that the handler sent.
func TestSentFrameIsAnEffect(t *testing.T) {
	dr := newLatch()
	class := behavior{serve: routes{
		"/accept": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{})
			return err
		},
		"/send": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			if err := s.Broadcast(r.Context(), actor.Message{Kind: actor.Text, Data: []byte("hi")}, actor.BroadcastOptions{}); err != nil {
				return err
			}
			err := s.Storage().Put(r.Context(), "k", []byte("v")) // discarded when ownership is lost
			dr.wait()
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		s := g.Dial(b.thing, "/accept")
		c := b.begin("/send", "")
		for sh := range uint32(64) {
			b.Host.Shards().SetOwnership(sh, 99)
		}
		synctest.Wait()
		if got := s.Received(); len(got) != 1 || !errors.Is(c.Err(), actor.ErrOutcomeUnknown) {
			t.Errorf("received %v, response %v, want one frame and ErrOutcomeUnknown", got, c.Err())
		}
		dr.open()
		synctest.Wait()
	})
}

// An interrupted request cannot be rejected if its outgoing call will still be sent.
func TestQueuedCallIsAnEffect(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/put": put,
		"/call": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			one, err := stub(t, s, "callee").Start(r.Context(), request("GET", "/effect?1", nil))
			if err != nil {
				return err
			}
			if _, err := stub(t, s, "callee").Start(r.Context(), request("GET", "/effect?2", nil)); err != nil {
				return err
			}
			_, err = one.Response(r.Context())
			return err
		},
		"/effect": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			d.add("effect%s", r.URL.RawQuery)
			return nil
		},
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		b.begin("/put?key=k", "v")
		c := b.begin("/call", "")
		b.begin("/panic", "")
		if !errors.Is(c.Err(), actor.ErrOutcomeUnknown) {
			t.Errorf("response %v, want ErrOutcomeUnknown", c.Err())
		}
		d.want(t, "")
		b.Committer.Release()
		synctest.Wait()
		d.want(t, "effect2")
	})
}

// A WaitUntil task runs even if its request fails, so that request must not be reported as rejected.
func TestTaskIsAnEffect(t *testing.T) {
	class := behavior{serve: routes{
		"/body": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_ = s.WaitUntil(r.Context(), func(ctx context.Context) { _ = s.Storage().Put(ctx, "k", []byte("v")) })
			return s.Storage().Sync(r.Context())
		},
		"/put":   put,
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		b.begin("/put?key=x", "v")
		c := b.begin("/body", "") // waits for the batch before it; the task runs meanwhile
		b.begin("/panic", "")
		if !errors.Is(c.Err(), actor.ErrOutcomeUnknown) {
			t.Errorf("response %v, want ErrOutcomeUnknown", c.Err())
		}
		b.Committer.Release()
		synctest.Wait()
		want(t, "the task's write", b.stored("k"), "v")
	})
}

// fullDisk rejects batches synchronously while it is full.
type fullDisk struct {
	host.Committer
	full bool
}

func (f *fullDisk) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	if f.full {
		done(actor.ErrStorageFull)
		return
	}
	f.Committer.Commit(object, ownership, batch, done)
}

// Rejecting a batch for lack of capacity does not affect earlier batches that are still committing.
func TestRejectionLeavesEarlierWritesAlone(t *testing.T) {
	inBubble(t, behavior{serve: routes{"/put": put}.serve}.class(), func(b *testNode) {
		disk := &fullDisk{}
		b.Host.WrapCommitter(func(c host.Committer) host.Committer {
			disk.Committer = c
			return disk
		})
		b.Committer.Hold()
		one := b.begin("/put?key=one", "1")
		disk.full = true
		two := b.begin("/put?key=two", "2")
		disk.full = false
		b.Committer.Release()
		synctest.Wait()
		if one.Err() != nil || b.stored("one") != "1" {
			t.Errorf("the write in flight: %v, stored %q, want success", one.Err(), b.stored("one"))
		}
		if !errors.Is(two.Err(), actor.ErrStorageFull) || b.stored("two") != "-" {
			t.Errorf("the write on a full disk: %v, stored %q, want ErrStorageFull and nothing", two.Err(), b.stored("two"))
		}
	})
}
