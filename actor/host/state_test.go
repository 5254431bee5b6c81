package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// sharedValue passes a value from an event to the test or to later events.
type sharedValue[T any] struct{ v T }

func TestPendingWorkEndsInAnEventOfItsOwn(t *testing.T) {
	var d traceLog
	var work sharedValue[*host.PendingOperation]
	class := behavior{serve: routes{
		"/begin": func(s actor.State, _ http.ResponseWriter, r *http.Request) (err error) {
			work.v, err = host.StateOf(s).Pending(r.Context())
			return err
		},
		"/hold": func(actor.State, http.ResponseWriter, *http.Request) error {
			sleep(time.Second)
			d.add("held")
			return nil
		},
		"/value": value,
	}.serve}.class()
	class.Mailbox = 1
	inBubble(t, class, func(b *testNode) {
		b.get("/begin")
		advance(5 * time.Minute)
		want(t, "activations while work is pending", b.Host.Stats().Activations, 1)
		b.begin("/hold", "")
		b.begin("/hold", "") // the mailbox is full
		work.v.Resume(func(ctx context.Context) {
			d.add("resumed")
			wantErr(t, "Put", b.state().Storage().Put(ctx, "k", []byte("v")), nil)
		})
		work.v.Resume(func(context.Context) { t.Error("work has ended twice") })
		advance(3 * time.Second)
		d.want(t, "held held resumed")
		want(t, "what the end wrote", b.get("/value?key=k"), "v")
		advance(2 * time.Minute)
		want(t, "activations when it has ended", b.Host.Stats().Activations, 0)

		b.get("/begin")
		b.Host.Disown(b.thing.ID)
		<-work.v.Done()
		work.v.Resume(func(context.Context) { t.Error("the work of an activation that has ended goes on") })

		b.get("/begin")
		advance(15*time.Minute + time.Second)
		advance(2 * time.Minute)
		want(t, "activations after 15 min", b.Host.Stats().Activations, 0)

		b.get("/begin")
		work.v.Resume(nil)
		advance(2 * time.Minute)
		want(t, "activations after work that was given up", b.Host.Stats().Activations, 0)
	})
}

func TestPendingWorkIsLimited(t *testing.T) {
	inEvent(t, func(ctx context.Context, s actor.State) {
		var first *host.PendingOperation
		for i := range actor.MaxPending {
			work, err := host.StateOf(s).Pending(ctx)
			if err != nil {
				t.Fatalf("Pending %d = %v", i, err)
			}
			if i == 0 {
				first = work
			}
		}
		_, err := host.StateOf(s).Pending(ctx)
		wantErr(t, "one Pending too many", err, actor.ErrTooMuchPending)
		first.Resume(nil)
		_, err = host.StateOf(s).Pending(ctx)
		wantErr(t, "Pending after one has ended", err, nil)
	})
}

// A request that waits in Await must not be reported as rejected once other events have written.
func TestAwaitSharesEffects(t *testing.T) {
	for _, writes := range []bool{false, true} {
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			var response, work sharedValue[*host.PendingOperation]
			class := behavior{serve: routes{"/await": func(s actor.State, w http.ResponseWriter, r *http.Request) (err error) {
				if response.v, err = host.StateOf(s).Pending(r.Context()); err != nil {
					return err
				}
				if work.v, err = host.StateOf(s).Pending(r.Context()); err != nil {
					return err
				}
				if err = response.v.Await(r.Context()); err == nil {
					_, _ = fmt.Fprint(w, "answer")
				}
				return err
			}}.serve}.class()
			inBubble(t, class, func(b *testNode) {
				c := b.begin("/await", "")
				work.v.Resume(func(context.Context) { response.v.Resume(nil) })
				b.wantBody(c, "the handler", "answer")

				c = b.begin("/await", "")
				work.v.Resume(func(ctx context.Context) {
					if writes {
						wantErr(t, "Put", b.state().Storage().Put(ctx, "k", []byte("v")), nil)
					}
				})
				advance(0)
				b.Host.Disown(b.thing.ID)
				outcome := actor.ErrNotOwner
				if writes {
					outcome = actor.ErrOutcomeUnknown
				}
				b.wantErr(c, "the handler whose owner is lost", outcome)
			})
		})
	}
}

func TestSectionSpansEvents(t *testing.T) {
	var d traceLog
	var in, out sharedValue[*host.PendingOperation]
	var end sharedValue[func(error)]
	class := behavior{serve: routes{
		"/block": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			inside, finish, err := host.StateOf(s).Block(r.Context())
			wantErr(t, "Block", err, nil)
			end.v = finish
			in.v, err = host.StateOf(s).Pending(inside)
			wantErr(t, "Pending inside", err, nil)
			out.v, err = host.StateOf(s).Pending(r.Context())
			wantErr(t, "Pending outside", err, nil)
			d.add("block")
			return nil
		},
		"/other": func(actor.State, http.ResponseWriter, *http.Request) error { d.add("other"); return nil },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.begin("/block", "")
		other := b.begin("/other", "")
		out.v.Resume(func(context.Context) { d.add("outside") })
		advance(time.Second)
		d.want(t, "block")
		in.v.Resume(func(ctx context.Context) {
			d.add("inside")
			next, err := host.StateOf(b.state()).Pending(ctx)
			wantErr(t, "Pending in an event of the section", err, nil)
			next.Resume(func(context.Context) { d.add("next"); end.v(nil); end.v(errors.New("twice")) })
		})
		d.want(t, "inside next other outside")
		b.wantBody(other, "the call that waited", "")

		c := b.begin("/block", "")
		b.wantBody(c, "the call that began the section", "")
		other = b.begin("/other", "")
		in.v.Resume(func(context.Context) { end.v(errors.New("on purpose")) })
		b.wantBody(other, "a call that waited for a section that failed", "") // in the next activation
		d.want(t, "block other")

		b.begin("/block", "")
		other = b.begin("/other", "")
		advance(29 * time.Second)
		want(t, "a call has ended while the section is open", other.Done(), false)
		advance(2 * time.Second)
		b.wantBody(other, "a call that waited for a section that took too long", "")
	})
}

func TestNestedSections(t *testing.T) {
	var d traceLog
	inEvent(t, func(ctx context.Context, s actor.State) {
		resumes := func(ctx context.Context, name string) {
			work, err := host.StateOf(s).Pending(ctx)
			wantErr(t, "Pending", err, nil)
			work.Resume(func(context.Context) { d.add("%s", name) })
		}
		settle := func(ctx context.Context) {
			wantErr(t, "Outside", s.Outside(ctx, func(context.Context) error { sleep(time.Millisecond); return nil }), nil)
		}
		outer, endOuter, err := host.StateOf(s).Block(ctx)
		wantErr(t, "Block", err, nil)
		inner, endInner, err := host.StateOf(s).Block(outer)
		wantErr(t, "Block in a section", err, nil)
		resumes(ctx, "none")
		resumes(outer, "outer")
		resumes(inner, "inner")
		settle(inner)
		d.add("|")
		endInner(nil)
		settle(outer)
		d.add("|")
		endOuter(nil)
		settle(ctx)
		deep := ctx
		for range host.MaxBlocks {
			var end func(error)
			deep, end, err = host.StateOf(s).Block(deep) //nolint:fatcontext // as deep as may be
			wantErr(t, "Block", err, nil)
			defer end(nil)
		}
		_, _, err = host.StateOf(s).Block(deep)
		wantErr(t, "Block, too deep", err, host.ErrTooManyBlocks)
	})
	want(t, "what happened", d.take(), "inner | outer | none")
}

// The object starts when its constructor's critical section ends. If the section fails, queued
// events fail instead of restarting the object.
func TestConstructorMayLeaveASectionOpen(t *testing.T) {
	var d traceLog
	var work sharedValue[*host.PendingOperation]
	var end sharedValue[func(error)]
	class := behavior{
		start: func(ctx context.Context, s actor.State) error {
			d.add("start")
			inside, finish, err := host.StateOf(s).Block(ctx)
			wantErr(t, "Block", err, nil)
			end.v = finish
			work.v, err = host.StateOf(s).Pending(inside)
			return err
		},
		serve: func(actor.State, http.ResponseWriter, *http.Request) { d.add("serve") },
	}.class()
	inBubble(t, class, func(b *testNode) {
		c := b.begin("/", "")
		advance(time.Second)
		d.want(t, "start")
		work.v.Resume(func(context.Context) { d.add("load"); end.v(nil) })
		b.wantBody(c, "the call that started the object", "")
		d.want(t, "load serve")

		b.Restart()
		c = b.begin("/", "")
		end.v(errors.New("on purpose"))
		b.wantErr(c, "the call whose start failed", actor.ErrAborted)
		d.want(t, "start")
	})
}

// An alarm backs off if a critical section that the constructor left open fails.
func TestAlarmFailsWithASectionOfTheConstructor(t *testing.T) {
	var starts atomic.Int64
	class := behavior{
		start: func(ctx context.Context, s actor.State) error {
			if starts.Add(1) == 1 {
				return nil
			}
			inside, end, err := host.StateOf(s).Block(ctx)
			wantErr(t, "Block", err, nil)
			work, err := host.StateOf(s).Pending(inside)
			work.Resume(func(context.Context) { end(errors.New("on purpose")) })
			return err
		},
		serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
			wantErr(t, "SetAlarm", s.Storage().SetAlarm(r.Context(), time.Now().Add(time.Hour)), nil)
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/")
		advance(2 * time.Hour)
		if n := starts.Load(); n < 9 || n > 21 {
			t.Errorf("%d starts within an hour of the alarm, want continued attempts with backoff", n)
		}
	})
}

func TestAfterCommitWaitsForWrites(t *testing.T) {
	var d traceLog
	class := behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		wantErr(t, "Put", s.Storage().Put(r.Context(), "k", []byte("v")), nil)
		wantErr(t, "AfterCommit", s.Storage().AfterCommit(r.Context(), func(err error) { d.add("rejected:%t", errors.Is(err, actor.ErrRejected)) }), nil)
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		b.begin("/", "")
		d.want(t, "")
		b.Committer.Release()
		d.want(t, "rejected:false")
		b.Committer.SetOutcome(loseBatch(1, hosttest.Reject))
		b.begin("/", "")
		d.want(t, "rejected:true")
	})
}

type deactivatingObject struct {
	http.Handler

	end func(cause error)
}

func (e *deactivatingObject) AfterDeactivate(cause error) { e.end(cause) }

func TestDeactivateWaitsForHandlers(t *testing.T) {
	var d traceLog
	gate := newLatch()
	class := actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) {
		serve := routes{
			"/": func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
			"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				err := gate.outside(r.Context(), s)
				d.add("returned")
				return err
			},
			"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
		}
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve.serve(s, w, r) })
		return &deactivatingObject{handler, func(cause error) { d.add("end:%v", cause); panic("in End") }}, nil
	}}
	inBubble(t, class, func(b *testNode) {
		b.get("/")
		advance(2 * time.Minute)
		d.want(t, "end:<nil>")
		c := b.begin("/wait", "")
		b.wantFault(b.begin("/panic", ""), "the call that panics")
		d.want(t, "")
		gate.open()
		advance(0)
		want(t, "the call that waited failed", c.Err() != nil, true)
		got := d.take()
		want(t, "what happened begins with", got[:len("returned end:actor: the object failed")], "returned end:actor: the object failed")
		b.get("/")
		b.Stop()
		d.want(t, "end:"+actor.ErrClosing.Error())
	})
}

func TestResetFromAnyGoroutine(t *testing.T) {
	reason := errors.New("the interpreter is broken")
	gate := newLatch()
	class := behavior{serve: routes{
		"/put": put, "/value": value,
		"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return gate.outside(r.Context(), s)
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/value?key=k")
		b.Committer.Hold()
		sealed, waits := b.begin("/put?key=k", "v"), b.begin("/wait", "")
		host.StateOf(b.state()).Reset(reason)
		b.wantErr(waits, "the call that waits outside", actor.ErrAborted)
		b.wantErr(waits, "the call that waits outside", reason)
		b.Committer.Release()
		b.wantBody(sealed, "the call whose batch was sealed", "")
		want(t, "what it wrote", b.get("/value?key=k"), "v")
		waits = b.begin("/wait", "")
		host.StateOf(b.state()).Reset(fmt.Errorf("of another object: %w", actor.ErrOverloaded))
		b.wantErr(waits, "a call, for a reason that is a rejection elsewhere", actor.ErrAborted)
		want(t, "the call counts as rejected", errors.Is(waits.Err(), actor.ErrOverloaded), false)
		gate.open()
	})
}

func TestPauseTimeout(t *testing.T) {
	class := behavior{serve: routes{
		"/": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			sleep(20 * time.Second)
			return host.StateOf(s).PauseTimeout(r.Context(), func() { sleep(time.Hour) })
		},
		"/late": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			sleep(20 * time.Second)
			err := host.StateOf(s).PauseTimeout(r.Context(), func() { sleep(time.Hour) })
			sleep(11 * time.Second)
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		c := b.begin("/", "")
		advance(2 * time.Hour)
		b.wantBody(c, "a handler that was suspended for an hour", "")
		c = b.begin("/late", "")
		advance(2 * time.Hour)
		b.wantErr(c, "a handler that ran for 31 s besides", actor.ErrHandlerTimeout)
	})
}

func TestLogNamesTheObject(t *testing.T) {
	inBubble(t, handler(func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		s.Log().Info("visited", "by", r.URL.Path)
		_ = s.Storage().Put(r.Context(), "k", nil)
	}), func(b *testNode) {
		b.get("/name")
		b.Restart()
		b.MustCall(record.Target{Class: b.thing.Class, ID: b.thing.ID}, "GET", "/id", "")
		for _, by := range []string{"/name", "/id"} {
			if line := "class=Thing object_name=a object=" + b.thing.ID.String() + " by=" + by; !strings.Contains(b.Log.String(), line) {
				t.Errorf("the log lacks %q:\n%s", line, b.Log.String())
			}
		}
	})
}
