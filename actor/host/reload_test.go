package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// versioned returns a class that responds with its version.
func versioned(version string, gate *latch) actor.Class {
	return behavior{serve: routes{
		"/": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, err := fmt.Fprint(w, version)
			return err
		},
		"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return gate.outside(r.Context(), s)
		},
		"/socket": accept,
		"/pinned": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{NoHibernate: true})
			return err
		},
	}.serve}.class()
}

func TestDynamicClasses(t *testing.T) {
	inBubble(t, versioned("fixed", nil), func(b *testNode) {
		set := func(classes map[string]actor.Class, want string) {
			t.Helper()
			err := b.Host.Classes().Set(classes)
			if got := fmt.Sprint(err); got != want {
				t.Errorf("Set = %v, want %s", got, want)
			}
		}
		set(map[string]actor.Class{"shop/Cart": versioned("1", nil)}, "<nil>")
		cart := b.Target("shop/Cart", "a")
		want(t, "the new class", b.MustCall(cart, "GET", "/", ""), "1")
		set(map[string]actor.Class{"shop/Cart": versioned("2", nil), "Thing": versioned("2", nil)},
			`actor: class "Thing" is compiled into the node; choose another name`)
		set(map[string]actor.Class{"shop/Cart": versioned("2", nil)}, "<nil>")
		want(t, "an object in memory", b.MustCall(cart, "GET", "/", ""), "1")
		advance(2 * time.Minute)
		want(t, "after it has left memory", b.MustCall(cart, "GET", "/", ""), "2")
		set(nil, "<nil>")
		c := b.StartCall(cart, "GET", "/", "")
		b.wantErr(c, "a call of a class that is gone", actor.ErrClassMissing)
		b.wantErr(c, "a call of a class that is gone", actor.ErrNotOwner) // a retryable error
		want(t, "the fixed class", b.get("/"), "fixed")
		advance(2 * time.Minute)
		want(t, "activations in the end", b.Host.Stats().Activations, 0)
	})
}

func TestReload(t *testing.T) {
	gate := newLatch()
	inBubble(t, versioned("fixed", gate), func(b *testNode) {
		g := b.NewGateway()
		renew := func(within time.Duration) <-chan error {
			over := make(chan error, 1)
			go func() {
				ctx, cancel := context.WithTimeout(b.t.Context(), within)
				defer cancel()
				over <- b.Host.Reload(ctx, "New", func(actor.ID) bool { return true })
			}()
			synctest.Wait()
			return over
		}
		set := func(version string) {
			wantErr(t, "Set", b.Host.Classes().Set(map[string]actor.Class{"New": versioned(version, gate)}), nil)
		}
		set("1")
		idle, busy := b.Target("New", "idle"), b.Target("New", "busy")
		b.MustCall(idle, "GET", "/", "")
		hibernates, pinned := g.Dial(idle, "/socket"), g.Dial(idle, "/pinned")
		waiting := b.StartCall(busy, "GET", "/wait", "")
		synctest.Wait()
		set("2")
		over := renew(30 * time.Second)
		advance(time.Second)
		want(t, "an idle object after a second", b.MustCall(idle, "GET", "/", ""), "2")
		want(t, "a busy object after a second", b.MustCall(busy, "GET", "/", ""), "1")
		_, closed := hibernates.Closed()
		want(t, "the socket is closed", closed, false)
		info, _ := pinned.Closed()
		want(t, "the NoHibernate socket's code", info.Code, 1012)

		advance(30 * time.Second) // now new events wait
		next := b.StartCall(busy, "GET", "/", "")
		advance(time.Second)
		want(t, "a new call has ended while the old one runs", next.Done(), false)
		gate.open()
		b.wantBody(waiting, "the call that ran on", "")
		advance(time.Second)
		b.wantBody(next, "the call that waited", "2")
		wantErr(t, "Reload", <-over, nil)

		gate = newLatch()
		set("3")
		b.MustCall(idle, "GET", "/", "")
	})
}

func TestReloadInterruptsSlowHandlers(t *testing.T) {
	gate := newLatch()
	inBubble(t, versioned("1", gate), func(b *testNode) {
		waiting := b.begin("/wait", "")
		began := time.Now()
		ctx, cancel := context.WithCancel(b.t.Context())
		cancel()
		wantErr(t, "Reload", b.Host.Reload(ctx, "Thing", func(actor.ID) bool { return true }), nil)
		want(t, "what runs had 10 s", time.Since(began).Round(time.Second), 10*time.Second)
		b.wantErr(waiting, "the call that did not end", actor.ErrOutcomeUnknown) // it had a side effect
		gate.open()
		want(t, "the next activation", b.get("/"), "1")
	})
}

func TestNoHibernateSocketEndsWithActivation(t *testing.T) {
	var d traceLog
	class := socketClass(&d, behavior{serve: routes{
		"/socket": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{NoHibernate: true, Attachment: []byte("a")})
			return err
		},
		"/put": put, "/value": value,
	}.serve}).class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		s := g.Dial(b.thing, "/socket")
		d.want(t, "start")
		b.send(s, "hello")
		advance(time.Hour)
		want(t, "activations while the socket is open", b.Host.Stats().Activations, 1)
		want(t, "acknowledged", fmt.Sprint(s.Acked()), "[1]")
		host.StateOf(b.state()).Reset(errors.New("on purpose"))
		synctest.Wait()
		info, _ := s.Closed()
		want(t, "the code at the end of the activation", info.Code, 1006)
		b.MustCall(b.thing, "POST", "/put?key=k", "v")
		d.want(t, "hello start")

		s = g.Dial(b.thing, "/socket")
		s.Close(actor.CloseInfo{Code: 1000, Clean: true}, nil)
		d.want(t, "closed:1000::true")
		s = g.Dial(b.thing, "/socket")
		b.Host.Disown(b.thing.ID)
		synctest.Wait()
		info, _ = s.Closed()
		want(t, "the code when the owner is lost", info.Code, 1006)
		advance(2 * time.Minute)
		want(t, "activations in the end", b.Host.Stats().Activations, 0)
	})
}

func TestMulticastMinimizesFrames(t *testing.T) {
	var sockets []actor.Socket
	only := 0
	class := socketClass(new(traceLog), behavior{serve: routes{
		"/socket": accept,
		"/send": func(s actor.State, _ http.ResponseWriter, r *http.Request) (err error) {
			if sockets, err = s.Sockets(r.Context(), ""); err != nil {
				return err
			}
			sockets = append(sockets[:only], sockets[:min(only, 1)]...) // one of them twice
			return s.Broadcast(r.Context(), actor.Message{Kind: actor.Text, Data: []byte("hi")}, actor.BroadcastOptions{Only: sockets})
		},
	}.serve}).class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		var clients []interface{ Received() []string }
		for range 10 {
			clients = append(clients, g.Dial(b.thing, "/socket"))
		}
		for _, c := range []struct{ only, frames int }{{9, 1}, {10, 1}, {1, 1}, {0, 0}} {
			before, received := len(g.Frames()), 0
			for _, client := range clients {
				received -= len(client.Received())
			}
			only = c.only
			b.get("/send")
			for _, client := range clients {
				received += len(client.Received())
			}
			want(t, fmt.Sprintf("frames for %d of 10", c.only), len(g.Frames())-before, c.frames)
			want(t, "sockets that got one", received, c.only)
		}
	})
}

func TestStructuredValues(t *testing.T) {
	inEvent(t, func(ctx context.Context, s actor.State) {
		st := s.Storage()
		wantErr(t, "PutStructured", st.PutEncoded(ctx, actor.EncodingStructured, "a", []byte("v")), nil)
		got, ok, err := st.GetEncoded(ctx, actor.EncodingStructured, "a")
		want(t, "GetStructured", fmt.Sprint(string(got), ok, err), "vtrue <nil>")
		_, ok, err = st.GetEncoded(ctx, actor.EncodingStructured, "b")
		want(t, "GetStructured without a value", fmt.Sprint(ok, err), "false <nil>")
		all, err := st.ListEncoded(ctx, actor.EncodingStructured, actor.ListOptions{})
		want(t, "ListStructured", fmt.Sprint(all, err), "[{a [118]}] <nil>")
		wantErr(t, "Put", st.Put(ctx, "b", []byte("v")), nil)
		_, _, err = st.GetEncoded(ctx, actor.EncodingStructured, "b")
		wantErr(t, "GetStructured of other bytes", err, actor.ErrEncoding)
		_, err = st.ListEncoded(ctx, actor.EncodingStructured, actor.ListOptions{})
		wantErr(t, "ListStructured of other bytes", err, actor.ErrEncoding)
		_, _, err = actor.Get[string](ctx, st, "a")
		wantErr(t, "Get of a structured value", err, actor.ErrEncoding)
	})
}

// An alarm that came due while its class was missing fires when the class is registered.
func TestAlarmsWaitForTheirClass(t *testing.T) {
	fired := 0
	late := map[string]actor.Class{"Late": behavior{
		serve: routes{"/": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().SetAlarm(r.Context(), time.Now().Add(3*time.Minute))
		}}.serve,
		alarm: func(context.Context, actor.State, actor.AlarmInfo) error { fired++; return nil },
	}.class()}
	inBubble(t, versioned("fixed", nil), func(b *testNode) {
		wantErr(t, "Set", b.Host.Classes().Set(late), nil)
		b.MustCall(b.Target("Late", "a"), "POST", "/", "")
		advance(2 * time.Minute)
		wantErr(t, "Set", b.Host.Classes().Set(nil), nil)
		advance(61 * time.Second)
		want(t, "alarms without their class", fired, 0)
		wantErr(t, "Set", b.Host.Classes().Set(late), nil)
		advance(time.Second)
		want(t, "alarms a second after their class came", fired, 1)
	})
}
