package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// slow returns a class whose /slow handler waits for the latch.
func slow(dr *latch) actor.Class {
	return behavior{serve: func(_ actor.State, _ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			dr.wait()
		}
	}}.class()
}

// crashIn crashes the node after a handler has run for the given time.
func (b *testNode) crashIn(dr *latch, ran time.Duration) *hosttest.Call {
	b.t.Helper()
	c := b.begin("/slow", "")
	advance(ran)
	b.Crash(dr.open)
	dr.shut()
	return c
}

func (d *latch) shut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pass = false
}

// quarantineState returns the stored quarantine state of the object "a".
func (b *testNode) quarantineState() record.QuarantineState {
	b.t.Helper()
	synctest.Wait()
	p, err := b.Store().QuarantineState(b.thing.ID)
	if err != nil {
		b.t.Fatal(err)
	}
	return p
}

func quarantine(err error) time.Duration {
	var q *host.QuarantineError
	if !errors.As(err, &q) {
		return 0
	}
	return q.Wait
}

// An object is quarantined if two successive owners crash while it runs.
func TestCrashesQuarantineObject(t *testing.T) {
	for name, broken := range map[string]func(h *host.Host){
		"sound":                        nil,
		"marks that are not durable":   func(h *host.Host) { h.InjectBug(fault.VolatileMarks) },
		"strikes that are not counted": func(h *host.Host) { h.InjectBug(fault.IgnoreMarks) },
	} {
		t.Run(name, func(t *testing.T) {
			if broken != nil {
				needsFaults(t)
			}
			dr := newLatch()
			inBubble(t, slow(dr), func(b *testNode) { wantVariant(t, checkQuarantine(b, dr, broken), broken != nil) })
		})
	}
}

func checkQuarantine(b *testNode, dr *latch, breaks func(h *host.Host)) error {
	for crash, want := range []time.Duration{0, 0, 30 * time.Second, time.Minute, 2 * time.Minute} {
		if breaks != nil {
			breaks(b.Host)
		}
		if want > 0 {
			if got := quarantine(b.begin("/", "").Err()); got != want {
				return fmt.Errorf("%w: after %d crashes the object is rejected for %v, want %v", errVariant, crash, got, want)
			}
			advance(want)
		}
		if err := b.begin("/", "").Err(); err != nil {
			return fmt.Errorf("after %d crashes and %v: %w", crash, want, err)
		}
		b.crashIn(dr, 300*time.Millisecond)
	}
	advance(4*time.Minute + 10*time.Minute)
	if p := b.quarantineState(); p.Strikes == 0 {
		return fmt.Errorf("%w: nothing is known of the object that crashed its node", errVariant)
	}
	// This request discovers the last crash. The earlier strikes have expired, so it counts as the first.
	if err := b.begin("/", "").Err(); err != nil {
		return fmt.Errorf("when the strikes have lapsed: %w", err)
	}
	return nil
}

// Fast handlers write no marks, so a crash does not count against them.
func TestFastHandlersAreNotMarked(t *testing.T) {
	dr := newLatch()
	inBubble(t, slow(dr), func(b *testNode) {
		var batches atomic.Int32
		for range 5 {
			b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { batches.Add(1); return hosttest.Apply })
			b.crashIn(dr, 240*time.Millisecond)
			b.get("/")
		}
		if n := batches.Load(); n != 0 {
			t.Errorf("handlers that write nothing made %d batches, want none", n)
		}
	})
}

// A mark is removed when the handler returns, panics or yields.
func TestMarkEndsWithItsRun(t *testing.T) {
	dr, outside := newLatch(), newLatch()
	class := behavior{serve: routes{
		"/slow":  func(actor.State, http.ResponseWriter, *http.Request) error { dr.wait(); return nil },
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { dr.wait(); panic("on purpose") },
		"/outside": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			dr.wait()
			return outside.outside(r.Context(), s)
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		for _, path := range []string{"/slow", "/panic", "/outside"} {
			dr.shut()
			c := b.begin(path, "")
			advance(300 * time.Millisecond)
			if p := b.quarantineState(); p.Marked == 0 || p.Class != "Thing" || p.Name != "a" {
				t.Errorf("%s after 300 ms: %+v, want a mark of Thing a", path, p)
			}
			dr.open()
			if p := b.quarantineState(); p != (record.QuarantineState{}) {
				t.Errorf("%s after its end: %+v, want nothing", path, p)
			}
			outside.open()
			synctest.Wait()
			if !c.Done() {
				t.Errorf("%s has not finished", path)
			}
		}
		if keys, err := b.Store().KeyCount(); err != nil || keys != 0 {
			t.Errorf("the store has %d keys, %v, want none", keys, err)
		}
	})
}

// The strike must commit before the object runs, or an immediate crash would lose it.
func TestStrikeIsDurableBeforeTheObjectRuns(t *testing.T) {
	dr := newLatch()
	inBubble(t, slow(dr), func(b *testNode) {
		b.crashIn(dr, time.Second)
		b.Committer.Hold()
		c := b.begin("/", "")
		advance(time.Minute) // longer than a start may take
		if c.Done() {
			t.Fatalf("the object ran before its strike was durable: %v", c.Err())
		}
		b.Committer.Release()
		b.wantBody(c, "the call", "")
		if p := b.quarantineState(); p.Strikes != 1 {
			t.Errorf("%d strikes are stored, want 1", p.Strikes)
		}
	})
}

// Five failures within a minute are one strike. Alarm failures do not count.
func TestPanicsAndTimeouts(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "a strike for each panic": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			class := behavior{
				serve: routes{
					"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
					"/alarm": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
						return s.Storage().SetAlarm(r.Context(), time.Now())
					},
				}.serve,
				alarm: func(context.Context, actor.State, actor.AlarmInfo) error { panic("on purpose") },
			}.class()
			inBubble(t, class, func(b *testNode) {
				if broken {
					b.Host.InjectBug(fault.EarlyStrike)
				}
				wantVariant(t, checkFailures(b), broken)
			})
		})
	}
}

func checkFailures(b *testNode) error {
	panics := func(n int, gap time.Duration) error {
		for range n {
			if err := b.begin("/panic", "").Err(); quarantine(err) != 0 {
				return fmt.Errorf("%w: a panic too few for a quarantine: %w", errVariant, err)
			}
			advance(gap)
		}
		return nil
	}
	// Five panics spread over 64 s cause no strike. Neither do two bursts of four panics a minute apart.
	if err := errors.Join(panics(20, 16*time.Second), panics(1, time.Minute), panics(4, 0)); err != nil {
		return err
	}
	advance(time.Minute)
	if err := panics(4, 0); err != nil {
		return err
	}
	if p := b.quarantineState(); p.Strikes != 0 {
		return fmt.Errorf("%w: %d strikes for panics that are far between", errVariant, p.Strikes)
	}
	b.get("/alarm")
	advance(5 * time.Minute) // all of its runs fail
	if p := b.quarantineState(); p.Strikes != 0 {
		return fmt.Errorf("%w: %d strikes for alarms", errVariant, p.Strikes)
	}
	if err := panics(10, 0); err != nil {
		return err
	}
	if p, wait := b.quarantineState(), quarantine(b.begin("/", "").Err()); p.Strikes != 2 || wait != 30*time.Second {
		return fmt.Errorf("%w: 10 panics: %d strikes, rejected for %v, want 2 and 30 s", errVariant, p.Strikes, wait)
	}
	return nil
}

// The alarm runs when the quarantine ends.
func TestQuarantinedObjectsAlarmWaits(t *testing.T) {
	dr := newLatch()
	var d traceLog
	class := behavior{
		serve: routes{
			"/slow": func(actor.State, http.ResponseWriter, *http.Request) error { dr.wait(); return nil },
			"/alarm": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				return s.Storage().SetAlarm(r.Context(), time.Now().Add(10*time.Second))
			},
		}.serve,
		start: func(context.Context, actor.State) error { d.add("start"); return nil },
		alarm: func(context.Context, actor.State, actor.AlarmInfo) error { d.add("alarm"); return nil },
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/alarm")
		b.crashIn(dr, time.Second)
		b.crashIn(dr, time.Second)
		d.take()
		if wait := quarantine(b.begin("/slow", "").Err()); wait != 30*time.Second {
			t.Fatalf("rejected for %v, want 30 s", wait)
		}
		advance(29 * time.Second)
		d.want(t, "")
		advance(2 * time.Second)
		d.want(t, "start alarm")
	})
}

func TestClearQuarantine(t *testing.T) {
	dr := newLatch()
	var d traceLog
	class := slow(dr)
	construct := class.New
	class.New = func(ctx context.Context, s actor.State) (http.Handler, error) {
		d.add("start")
		return construct(ctx, s)
	}
	inBubble(t, class, func(b *testNode) {
		b.crashIn(dr, time.Second)
		b.crashIn(dr, time.Second)
		if wait := quarantine(b.begin("/", "").Err()); wait != 30*time.Second {
			t.Fatalf("rejected for %v, want 30 s", wait)
		}
		all, err := b.Host.Quarantined()
		if err != nil || len(all) != 1 || all[0].ID != b.thing.ID || all[0].Class != "Thing" || all[0].Name != "a" ||
			all[0].Strikes != 2 || !all[0].Until.Equal(time.Now().Add(30*time.Second)) {
			t.Errorf("Quarantined() = %+v, %v, want %+v with 2 strikes", all, err, b.thing)
		}
		d.take()
		if err := b.Host.ClearQuarantine(b.t.Context(), b.thing); err != nil {
			t.Fatalf("ClearQuarantine() = %v", err)
		}
		d.want(t, "") // nothing of the object ran
		if p := b.quarantineState(); p != (record.QuarantineState{}) {
			t.Errorf("after it was cleared: %+v, want nothing", p)
		}
		b.get("/")

		// Clearing also removes the strike of an object that is still running.
		b.crashIn(dr, time.Second)
		b.get("/")
		if err := b.Host.ClearQuarantine(b.t.Context(), b.thing); err != nil || b.quarantineState() != (record.QuarantineState{}) {
			t.Errorf("ClearQuarantine of an object that runs = %v, %+v is left, want nothing", err, b.quarantineState())
		}
		b.Committer.SetOwned(func(actor.ID) bool { return false })
		if err := b.Host.ClearQuarantine(b.t.Context(), b.thing); !errors.Is(err, actor.ErrNotOwner) {
			t.Errorf("ClearQuarantine of another node's object = %v, want ErrNotOwner", err)
		}
	})
}

// A planned handover removes all marks except those of stuck handlers.
func TestYield(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		dr := newLatch()
		inBubble(t, slow(dr), func(b *testNode) {
			ran, strikes := time.Second, uint8(0)
			if stuck {
				ran, strikes = time.Minute, 1
			}
			b.begin("/slow", "")
			advance(ran)
			for shard := range uint32(64) {
				b.Host.Shards().ClearCrashMarks(shard)
			}
			synctest.Wait()
			b.Crash(dr.open)
			b.get("/")
			if p := b.quarantineState(); p.Strikes != strikes {
				t.Errorf("stuck %v: %d strikes, want %d", stuck, p.Strikes, strikes)
			}
		})
	}
}

// The batches that were submitted before Yield returned are the last to commit, so they must include
// the removal of a mark that is still in flight.
func TestYieldRemovesUncommittedMark(t *testing.T) {
	dr := newLatch()
	inBubble(t, slow(dr), func(b *testNode) {
		closing := &fullCommitter{}
		b.Host.WrapCommitter(func(c host.Committer) host.Committer { closing.Committer = c; return closing })
		b.Committer.Hold()
		b.begin("/slow", "")
		advance(time.Second)
		for shard := range uint32(64) {
			b.Host.Shards().ClearCrashMarks(shard)
		}
		closing.full.Store(true)
		b.Committer.Release()
		synctest.Wait()
		if p := b.quarantineState(); p.Marked != 0 {
			t.Errorf("the next owner would find the mark %+v", p)
		}
		dr.open()
	})
}

// If the removal of a crash mark is rejected because of overload, it is retried after the next event.
func TestMarkIsRetriedAfterOverload(t *testing.T) {
	dr := newLatch()
	inBubble(t, slow(dr), func(b *testNode) {
		full := &fullCommitter{}
		b.Host.WrapCommitter(func(c host.Committer) host.Committer { full.Committer = c; return full })
		b.begin("/slow", "")
		advance(time.Second)
		full.full.Store(true)
		dr.open()
		if p := b.quarantineState(); p.Marked == 0 {
			t.Fatal("the mark is gone although the committer took nothing")
		}
		full.full.Store(false)
		b.get("/")
		if p := b.quarantineState(); p != (record.QuarantineState{}) {
			t.Errorf("after the next event: %+v, want nothing", p)
		}
	})
}

// fullCommitter rejects batches for lack of capacity.
type fullCommitter struct {
	host.Committer

	full atomic.Bool
}

func (c *fullCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	if c.full.Load() {
		done(actor.ErrOverloaded)
		return
	}
	c.Committer.Commit(object, ownership, batch, done)
}

// slowTogether makes the owner fail while each object runs a slow handler.
func (b *testNode) slowTogether(dr *latch, objects []record.Target) {
	b.t.Helper()
	for _, object := range objects {
		b.StartCall(object, http.MethodGet, "/slow", "")
	}
	advance(300 * time.Millisecond)
	b.Crash(dr.open)
	dr.shut()
}

func (b *testNode) manyTargets(n int) (objects []record.Target) {
	for i := range n {
		objects = append(objects, b.Target("Thing", fmt.Sprint("one of many ", i)))
	}
	return objects
}

// Many simultaneous crash marks indicate an overloaded node and cause no strikes. One or two marks
// do cause strikes.
func TestOverloadIsNoStrike(t *testing.T) {
	for _, tt := range []struct{ objects, strikes, rejected int }{
		{1, 1, 1}, {2, 2, 2}, {3, 0, 0}, {20, 0, 0},
	} {
		t.Run(fmt.Sprint(tt.objects), func(t *testing.T) {
			dr := newLatch()
			strikes := 0
			cfg := host.Config{Classes: map[string]actor.Class{"Thing": slow(dr)}}
			cfg.Events.Strike = func(string, bool) { strikes++ }
			inBubbleWith(t, cfg, func(b *testNode) {
				objects := b.manyTargets(tt.objects)
				for crash := range 4 {
					b.slowTogether(dr, objects)
					strikes = 0
					rejected := 0
					for _, object := range objects {
						if err := b.StartCall(object, http.MethodGet, "/", "").Err(); quarantine(err) > 0 {
							rejected++
						} else if err != nil {
							t.Fatal(err)
						}
					}
					if crash == 0 && (strikes != tt.strikes || rejected != 0) {
						t.Errorf("after one loss: %d strikes, %d objects rejected, want %d, 0", strikes, rejected, tt.strikes)
					}
					if crash == 1 && rejected != tt.rejected || crash > 1 && tt.rejected == 0 && strikes+rejected > 0 {
						t.Errorf("after %d losses: %d strikes, %d objects rejected, want %d rejected", crash+1, strikes, rejected, tt.rejected)
					}
					synctest.Wait()
					if tt.rejected > 0 && crash == 1 {
						return
					}
				}
			})
		})
	}
}

// Objects that keep crashing their nodes are eventually quarantined, even if many are marked each
// time.
func TestRepeatedMassCrashesQuarantine(t *testing.T) {
	dr := newLatch()
	inBubble(t, slow(dr), func(b *testNode) {
		objects := b.manyTargets(10)
		for range 5 {
			b.slowTogether(dr, objects)
		}
		var calls []*hosttest.Call
		for _, object := range objects {
			calls = append(calls, b.StartCall(object, http.MethodGet, "/", ""))
		}
		for _, call := range calls {
			if wait := quarantine(call.Err()); wait != 30*time.Second {
				t.Errorf("after five crashes a call = %v, want a quarantine of 30 s", call.Err())
			}
		}
	})
}

// The built-in classes and the tutorial's panic if a send or a write fails. A full node or object would
// otherwise stay quarantined long after it has room again.
func TestPanicAtALimitIsNoStrike(t *testing.T) {
	for _, limit := range []error{actor.ErrOverloaded, actor.ErrObjectFull} {
		inBubble(t, handler(func(_ actor.State, _ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/write" {
				panic(fmt.Errorf("write: %w", limit))
			}
		}), func(b *testNode) {
			for range 12 {
				b.wantFault(b.begin("/write", ""), "a write")
			}
			b.wantBody(b.begin("/read", ""), "a read", "")
		})
	}
}
