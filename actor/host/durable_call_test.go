package host_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/objectadmin"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

const (
	note       actor.MethodRef[string, struct{}] = "note"
	noteFailed actor.FailureRef[string]          = "noteFailed"
)

// notary runs a test's functions in the objects of the class Thing. By default, the method note appends
// its argument to the key "notes".
type notary struct {
	*testNode

	runs     traceLog
	do       atomic.Pointer[func(ctx context.Context, s actor.State)]
	onNote   atomic.Pointer[func(ctx context.Context, s actor.State, text string) error]
	onFailed atomic.Pointer[error]
	broken   atomic.Bool // the constructor of the object "b" fails
}

type notaryObject struct {
	n *notary
	s actor.State
}

func (o *notaryObject) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	(*o.n.do.Load())(r.Context(), o.s)
}

func (o *notaryObject) Authorize(_ context.Context, access actor.Access) error {
	if access.Identity.Subject == "mallory" && access.FromObject {
		return actor.ErrForbidden
	}
	return nil
}

func (o *notaryObject) note(ctx context.Context, text string) (none struct{}, err error) {
	if f := o.n.onNote.Load(); f != nil {
		return none, (*f)(ctx, o.s, text)
	}
	return none, appendNote(ctx, o.s, text)
}

func (o *notaryObject) noteFailed(ctx context.Context, f actor.Failure[string]) error {
	if err := o.n.onFailed.Load(); err != nil {
		return *err
	}
	return appendNote(ctx, o.s, fmt.Sprintf("%s(%s%s,%s,unknown=%v)", f.Code, f.Receiver, f.Alarm, f.Argument, f.Unknown))
}

func appendNote(ctx context.Context, s actor.State, text string) error {
	notes, _, err := s.Storage().Get(ctx, "notes")
	if err != nil {
		return err
	}
	return s.Storage().Put(ctx, "notes", []byte(strings.TrimSpace(string(notes)+" "+text)))
}

func withNotary(t *testing.T, cfg host.Config, test func(n *notary)) {
	t.Helper()
	n := new(notary)
	class := actor.ClassOf(func(_ context.Context, s actor.State) (*notaryObject, error) {
		if n.broken.Load() && s.Name() == "b" {
			return nil, errors.New("broken")
		}
		return &notaryObject{n, s}, nil
	}, actor.Method(note, (*notaryObject).note), actor.FailureMethod(noteFailed, (*notaryObject).noteFailed))
	inBubbleOf(t, class, cfg, func(b *testNode) {
		n.testNode = b
		test(n)
	})
}

// in runs f as a handler of the named object, and waits until everything blocks.
func (n *notary) in(name string, f func(ctx context.Context, s actor.State)) {
	n.do.Store(&f)
	n.StartCall(n.Target("Thing", name), http.MethodGet, "/", "")
	synctest.Wait()
}

func (n *notary) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Error(err)
	}
}

// send sends notes from "a" to an object, with the failure method.
func (n *notary) send(to string, texts ...string) {
	n.in("a", func(ctx context.Context, s actor.State) {
		for _, text := range texts {
			n.must(note.OnFailure(noteFailed).Send(ctx, s.Object("Thing", to), text))
		}
	})
}

func (n *notary) schedule(name string, in time.Duration, text string) {
	n.in("a", func(ctx context.Context, s actor.State) {
		n.must(note.OnFailure(noteFailed).Schedule(ctx, s.Storage(), name, time.Now().Add(in), text))
	})
}

func (n *notary) handle(f func(ctx context.Context, s actor.State, text string) error) {
	n.onNote.Store(&f)
}

func (n *notary) notes(name string) string {
	value, _, err := n.Store().Get(n.Target("Thing", name).ID, "notes")
	n.must(err)
	return string(value[min(1, len(value)):])
}

func (n *notary) wantNotes(name, notes string) {
	n.t.Helper()
	want(n.t, "the notes of "+name, n.notes(name), notes)
}

func (n *notary) calls(name string) (all []record.StoredCall) {
	n.must(n.Host.Calls().Visit(n.Target("Thing", name).ID, "", func(c record.StoredCall) bool { all = append(all, c); return true }))
	return all
}

// wantCalls checks the kinds of the object's jobs.
func (n *notary) wantCalls(name, kinds string) {
	n.t.Helper()
	got := ""
	for _, c := range n.calls(name) {
		got += string(c.Job.Key.Kind())
	}
	want(n.t, "the jobs of "+name, got, kinds)
}

func (n *notary) change(discard bool) {
	_, err := n.Host.Calls().Change(n.t.Context(), n.thing.ID, discard, func(record.StoredCall) bool { return true })
	n.must(err)
	synctest.Wait()
}

func (n *notary) failover() {
	n.Committer.SetOutcome(nil)
	n.Committer.NextOwnership()
	epoch, _ := n.Committer.Ownership(actor.ID{})
	for shard := range uint32(4) {
		n.Host.Shards().SetOwnership(shard, epoch)
	}
	synctest.Wait()
}

// failCommit gives the nth commit from now an outcome. The committer rejects the later ones of its epoch.
func (n *notary) failCommit(nth int, outcome hosttest.CommitOutcome) {
	n.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome {
		if nth--; nth == 0 {
			return outcome
		}
		return hosttest.Apply
	})
}

func (n *notary) countCommits() *atomic.Int64 {
	var commits atomic.Int64
	n.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { commits.Add(1); return hosttest.Apply })
	return &commits
}

func (n *notary) keyCount() int {
	count, err := n.Store().KeyCount()
	n.must(err)
	return count
}

var errRefusal = &actor.Error{Status: http.StatusConflict, Code: "no", Message: "No."}

func TestDurableCallsCommitWithTheSender(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.in("a", func(ctx context.Context, s actor.State) {
			n.must(note.Send(ctx, s.Object("Thing", "b"), "1"))
			_ = s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
				n.must(note.Send(ctx, s.Object("Thing", "b"), "rolled-back"))
				return errRefusal
			})
			n.must(note.Send(ctx, s.Object("Thing", "b"), "2"))
			n.must(note.Send(ctx, s.Object("Thing", "a"), "self"))
			n.must(s.Storage().DeleteAll(ctx))
		})
		n.in("a", func(ctx context.Context, s actor.State) {
			n.must(note.Send(ctx, s.Object("Thing", "b"), "discarded"))
			panic("test")
		})
		n.Committer.Hold()
		n.send("b", "3")
		n.wantNotes("b", "1 2")
		n.Committer.Release()
		synctest.Wait()
		n.wantNotes("b", "1 2 3")
		n.wantNotes("a", "self")
		n.wantCalls("a", "")
	})
}

func TestDurableCallsSurviveEveryLostCommit(t *testing.T) {
	if wrong := loseEveryCommit(t, host.Config{}); len(wrong) > 0 {
		t.Error(strings.Join(wrong, "\n"))
	}
}

// loseEveryCommit gives each commit of three calls an unknown outcome in turn. It returns the cases in which
// the calls did not take effect once and in order.
func loseEveryCommit(t *testing.T, cfg host.Config) (wrong []string) {
	t.Helper()
	for _, outcome := range []hosttest.CommitOutcome{hosttest.UnknownApplied, hosttest.UnknownDropped} {
		for nth := 1; nth <= 10; nth++ {
			withNotary(t, cfg, func(n *notary) {
				n.handle(func(ctx context.Context, s actor.State, text string) error {
					if text == "2" {
						return errRefusal
					}
					return appendNote(ctx, s, text)
				})
				n.failCommit(nth, outcome)
				n.in("a", func(ctx context.Context, s actor.State) {
					for _, text := range []string{"1", "2", "3"} {
						n.must(note.OnFailure(noteFailed).Send(ctx, s.Object("Thing", "b"), text))
					}
					n.must(appendNote(ctx, s, "sent"))
				})
				n.failover()
				advance(time.Minute)
				got := n.notes("a") + "/" + n.notes("b")
				if got != "sent no(b,2,unknown=false)/1 3" && (got != "/" || nth > 1) || len(n.calls("a")) > 0 {
					wrong = append(wrong, fmt.Sprintf("commit %d, outcome %d: %s", nth, outcome, got))
				}
			})
		}
	}
	return wrong
}

// The same methods run as a durable call and as a named alarm.
func TestDurableCallOutcomes(t *testing.T) {
	errFails := errors.New("fails")
	outside := func(ctx context.Context, s actor.State) {
		_ = s.Outside(ctx, func(context.Context) error { return nil })
	}
	for name, test := range map[string]struct {
		method  func(ctx context.Context, s actor.State, run int) error
		runs    int
		written string
		failure string // code and unknown
	}{
		"refused": {func(context.Context, actor.State, int) error { return errRefusal }, 1, "", "no false"},
		"refused after a rollback": {func(ctx context.Context, s actor.State, _ int) error {
			return s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
				return errors.Join(appendNote(ctx, s, "x"), errRefusal)
			})
		}, 1, "", "no false"},
		"refused after a write": {func(ctx context.Context, s actor.State, _ int) error {
			return errors.Join(appendNote(ctx, s, "x"), errRefusal)
		}, 1, "x", "no true"},
		"refused after an earlier attempt's call": {func(ctx context.Context, s actor.State, run int) error {
			if run > 1 {
				return errRefusal
			}
			outside(ctx, s)
			return errFails
		}, 2, "", "no true"},
		"error after a write": {func(ctx context.Context, s actor.State, _ int) error {
			return errors.Join(appendNote(ctx, s, "x"), errFails)
		}, 1, "x", "method_failed true"},
		"webhook that recovers": {func(ctx context.Context, s actor.State, run int) error {
			if outside(ctx, s); run < 4 {
				return &actor.Error{Status: http.StatusBadGateway, Code: "down"}
			}
			return appendNote(ctx, s, "x")
		}, 4, "x", ""},
		"panics that discard their writes": {func(ctx context.Context, s actor.State, run int) error {
			if err := appendNote(ctx, s, "x"); err != nil || run == 9 {
				return err
			}
			panic("test")
		}, 9, "x", ""},
		"interrupted after a call and a write": {func(ctx context.Context, s actor.State, _ int) error {
			outside(ctx, s)
			_ = errors.Join(appendNote(ctx, s, "x"), s.Storage().Sync(ctx))
			panic("test")
		}, 1, "x", "interrupted true"},
		"refused before a timer writes": {func(ctx context.Context, s actor.State, _ int) error {
			_, err := s.AfterFunc(ctx, time.Second, func(ctx context.Context) error { return appendNote(ctx, s, "x") })
			return errors.Join(err, errRefusal)
		}, 1, "", "no false"},
		"retried before a timer writes": {func(ctx context.Context, s actor.State, run int) error {
			write := func(ctx context.Context) error { return appendNote(ctx, s, "x") }
			if _, err := s.AfterFunc(ctx, time.Millisecond, write); err != nil || run < 3 {
				return errors.Join(err, errFails)
			}
			return nil
		}, 3, "x", ""},
		"expired": {func(context.Context, actor.State, int) error { return errFails }, -1, "", "expired false"},
		"expired after a call": {func(ctx context.Context, s actor.State, _ int) error {
			outside(ctx, s)
			return errFails
		}, -1, "", "expired true"},
	} {
		for _, kind := range []string{"call", "alarm"} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				withNotary(t, host.Config{}, func(n *notary) {
					var runs atomic.Int64
					n.handle(func(ctx context.Context, s actor.State, _ string) error { return test.method(ctx, s, int(runs.Add(1))) })
					n.in("a", func(ctx context.Context, s actor.State) {
						method := note.RetryFor(10 * time.Minute).OnFailure(noteFailed)
						if kind == "call" {
							n.must(method.Send(ctx, s.Object("Thing", "a"), "1"))
						} else {
							n.must(method.Schedule(ctx, s.Storage(), "a", time.Now(), "1"))
						}
					})
					if advance(10*time.Minute - time.Second); test.runs < 0 {
						n.wantNotes("a", "")
					}
					advance(2 * time.Second)
					notes := test.written
					if code, unknown, ok := strings.Cut(test.failure, " "); ok {
						notes = strings.TrimSpace(notes + " " + code + "(a,1,unknown=" + unknown + ")")
					}
					n.wantNotes("a", notes)
					n.wantCalls("a", "")
					if got := int(runs.Load()); test.runs > 0 && got != test.runs || got > 25 {
						t.Errorf("the method ran %d times, want %d", got, test.runs)
					}
				})
			})
		}
	}
}

func TestDurableCallsRunOneAtATime(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.handle(func(ctx context.Context, s actor.State, text string) error {
			n.runs.add("+%s", text)
			defer n.runs.add("-%s", text)
			return errors.Join(s.Yield(ctx, func() { sleep(700 * time.Millisecond) }), appendNote(ctx, s, text))
		})
		n.send("b", "1", "2")
		n.in("a", func(ctx context.Context, s actor.State) { s.Abort(ctx, actor.AbortOptions{}) })
		n.send("b", "3", "4") // in another stream
		advance(time.Minute)
		n.runs.want(t, "+1 -1 +2 -2 +3 -3 +4 -4")
	})
}

func TestFailingReceiverDelaysOnlyItsPair(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.broken.Store(true)
		n.send("b", "1", "2")
		n.send("c", "3")
		n.wantNotes("c", "3")
		advance(12 * time.Hour)
		n.send("b", "later")
		stats, err := n.Host.StoredStats()
		n.must(err)
		want(t, "the oldest call", stats.OldestCall, 12*time.Hour)
		if !strings.Contains(n.Log.String(), "keeps failing") {
			t.Error("the failure was not logged")
		}
		advance(12*time.Hour + time.Minute)
		n.wantNotes("a", "expired(b,1,unknown=false) expired(b,2,unknown=false)")
		n.broken.Store(false)
		advance(time.Minute)
		n.wantNotes("b", "later")
		n.wantCalls("a", "")
	})
}

func TestDurableCallAwaitsQuarantinedReceiver(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		for range 10 {
			n.in("b", func(context.Context, actor.State) { panic("test") })
		}
		n.send("b", "1", "2")
		advance(29 * time.Second)
		n.wantNotes("b", "")
		advance(time.Minute)
		n.wantNotes("b", "1 2")
	})
}

func TestDurableCallContinuesTheTrace(t *testing.T) {
	var received atomic.Value
	class := actor.ClassOf(func(_ context.Context, s actor.State) (actor.State, error) { return s, nil },
		actor.Method("send", func(s actor.State, ctx context.Context, _ struct{}) (int, error) {
			return 0, note.Send(ctx, s.Object("Thing", "b"), "")
		}),
		actor.Method(note, func(_ actor.State, ctx context.Context, _ string) (struct{}, error) {
			received.Store(tracing.SpanOf(ctx).TraceID())
			return struct{}{}, nil
		}))
	withTracing(t, class, func(b tracedNode) {
		_, traceID := b.beginTraced("/send")
		want(t, "the trace of the method", received.Load(), any(traceID))
	})
}

// Receivers whose methods hang must not use up the node's deliveries.
func TestSlowReceiversDelayNoOthers(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.handle(func(ctx context.Context, s actor.State, text string) error {
			if text == "slow" {
				return s.Yield(ctx, func() { sleep(time.Minute) })
			}
			return appendNote(ctx, s, text)
		})
		n.in("a", func(ctx context.Context, s actor.State) {
			for i := range 1500 {
				n.must(note.Send(ctx, s.Object("Thing", strconv.Itoa(i)), "slow"))
			}
		})
		advance(3 * time.Second)
		n.send("b", "fast")
		n.wantNotes("b", "fast")
		advance(2 * time.Minute)
		n.wantCalls("a", "")
	})
}

func TestSlowMethodsDelayNoOtherSender(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.handle(func(ctx context.Context, s actor.State, text string) error {
			if text == "slow" {
				return s.Yield(ctx, func() { sleep(time.Minute) })
			}
			return appendNote(ctx, s, text)
		})
		for i := range 64 {
			n.in(strconv.Itoa(i), func(ctx context.Context, s actor.State) { n.must(note.Send(ctx, s.Object("Thing", "b"), "slow")) })
		}
		advance(3 * time.Second)
		n.send("b", "fast")
		n.wantNotes("b", "fast")
		advance(time.Minute)
	})
}

// Dead letters of different activations are retried in the order in which they were sent, and do not flood the log.
func TestRetriedDeadLettersKeepTheirOrder(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.handle(func(context.Context, actor.State, string) error { return errRefusal })
		var sent []string
		for i := range 100 {
			sent = append(sent, strconv.Itoa(i))
			n.in("a", func(ctx context.Context, s actor.State) { n.must(note.Send(ctx, s.Object("Thing", "b"), sent[i])) })
			n.failover()
			advance(time.Millisecond)
		}
		if lines := strings.Count(n.Log.String(), "dead letter"); lines == 0 || lines > 25 {
			t.Errorf("%d warnings about 100 dead letters, want a few", lines)
		}
		n.onNote.Store(nil)
		n.change(false)
		n.wantNotes("b", strings.Join(sent, " "))
	})
}

func TestDurableCallCarriesIdentity(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.handle(func(ctx context.Context, s actor.State, text string) error {
			return appendNote(ctx, s, text+":"+actor.IdentityOf(ctx).Subject)
		})
		n.in("a", func(ctx context.Context, s actor.State) {
			for _, user := range []string{"mallory", "ada"} {
				ctx := actor.WithIdentity(ctx, actor.Identity{Subject: user})
				n.must(note.OnFailure(noteFailed).Send(ctx, s.Object("Thing", "b"), "call"))
				n.must(note.Schedule(ctx, s.Storage(), "x", time.Now().Add(time.Second), "alarm"))
			}
		})
		advance(time.Second)
		n.wantNotes("b", "call:ada")
		n.wantNotes("a", "forbidden(b,call,unknown=false) alarm:")
		_, err := n.Call(n.thing, http.MethodPost, "/noteFailed", "{}")
		wantErr(t, "a client's call of the failure method", err, actor.ErrInternalOnly)
	})
}

func TestDeadLetters(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.handle(func(context.Context, actor.State, string) error { return errRefusal })
		n.onFailed.Store(new(error(errRefusal)))
		fail := func() {
			n.in("a", func(ctx context.Context, s actor.State) {
				n.must(note.Send(ctx, s.Object("Thing", "b"), "1"))
				n.must(note.OnFailure(noteFailed).Send(ctx, s.Object("Thing", "b"), "2"))
				n.must(note.Schedule(ctx, s.Storage(), "x", time.Now(), "3"))
			})
		}
		fail()
		advance(48 * time.Hour)
		n.wantCalls("a", "ddd")
		stats, err := n.Host.StoredStats()
		n.must(err)
		want(t, "the oldest dead letter", stats.OldestDeadLetter, 48*time.Hour)
		n.change(false)
		n.wantCalls("a", "ddd")
		n.change(true)
		n.wantCalls("a", "")

		fail()
		n.onNote.Store(nil)
		n.change(false)
		n.wantNotes("b", "1 2")
		n.wantNotes("a", "3")
		n.wantCalls("a", "")
	})
}

func TestOperatorUnblocksAPair(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.in("a", func(ctx context.Context, s actor.State) {
			n.must(s.Object("Thing", "b").Send(ctx, actor.DurableCall{Method: "fromTheNextVersion"}))
			n.must(note.Send(ctx, s.Object("Thing", "b"), "1"))
			n.must(note.Schedule(ctx, s.Storage(), "x", time.Now().Add(2*time.Hour), "alarm"))
		})
		advance(time.Hour)
		n.change(false)
		n.wantNotes("a", "")
		first := n.calls("a")[1]
		want(t, "the last error", first.Retry.Error, `the class has no method "fromTheNextVersion"`)
		count, err := n.Host.Calls().Change(n.t.Context(), n.thing.ID, true, func(c record.StoredCall) bool { return c.ID == first.ID })
		n.must(err)
		want(t, "discarded calls", count, 1)
		synctest.Wait()
		n.wantNotes("b", "1")
	})
}

func TestClockStepNeitherExpiresNorRepeatsCalls(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for _, steps := range [][]time.Duration{{month}, {-month}, {month, 0}, {-month, 0}} {
		var clock testClock
		network := &replayingNetwork{}
		withNotary(t, host.Config{Clock: &clock, Network: &hosttest.Network{Router: network}}, func(n *notary) {
			network.Router = n.Host
			n.failCommit(3, hosttest.UnknownDropped) // the sender keeps a call that has run
			n.send("c", "1")
			n.broken.Store(true)
			network.dropCalls.Store(true) // and delivers nothing for now
			n.failover()
			for _, step := range steps {
				clock.offset.Store(int64(step))
				n.Host.ClockChanged()
				advance(time.Hour)
			}
			n.wantCalls("a", "c")
			network.dropCalls.Store(false)
			n.send("b", "2")
			for _, step := range append(steps, 0) {
				clock.offset.Store(int64(step))
				n.Host.ClockChanged()
				advance(time.Hour)
			}
			n.broken.Store(false)
			advance(2 * time.Minute)
			n.wantNotes("a", "")
			n.wantNotes("b", "2")
			n.wantNotes("c", "1")
		})
	}
}

// replayingNetwork remembers the first delivery, so that a test can let it arrive again.
type replayingNetwork struct {
	record.Router

	again     func() error
	dropCalls atomic.Bool // only queries arrive
}

func (p *replayingNetwork) Dispatch(w http.ResponseWriter, r *http.Request, to record.Target, socket actor.SocketID) error {
	body, _ := r.GetBody()
	data, _ := io.ReadAll(body)
	if d, _ := record.DecodeDelivery(data); d.Op != record.DeliveryQuery && p.dropCalls.Load() {
		return actor.ErrOutcomeUnknown
	}
	if p.again == nil {
		p.again = func() (err error) {
			if r.Body, err = r.GetBody(); err != nil {
				return err
			}
			return p.Router.Dispatch(w, r, to, socket)
		}
	}
	return p.Router.Dispatch(w, r, to, socket)
}

func TestDelayedDeliveryDoesNotRunAgain(t *testing.T) {
	network := &replayingNetwork{}
	withNotary(t, host.Config{Network: &hosttest.Network{Router: network}}, func(n *notary) {
		network.Router = n.Host
		n.send("b", "1")
		for range 60 {
			advance(time.Minute)
			n.must(network.again())
		}
		n.wantNotes("b", "1")
		advance(time.Hour)
		want(t, "stored keys: the record and notes of b", n.keyCount(), 2)
	})
}

func TestNamedAlarms(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		list := func(ctx context.Context, s actor.State, opt actor.ListOptions) (names string) {
			alarms, err := s.Storage().Schedules(ctx, opt)
			n.must(err)
			for _, alarm := range alarms {
				names += fmt.Sprintf("%s=%s@%v ", alarm.Name, alarm.Argument, time.Until(alarm.Time))
			}
			return names
		}
		n.schedule("c", 3*time.Hour, "c")
		n.schedule("a", 2*time.Hour, "old")
		n.schedule("gone", time.Hour, "gone")
		n.in("a", func(ctx context.Context, s actor.State) {
			storage := s.Storage()
			n.must(note.Schedule(ctx, storage, "a", time.Now().Add(4*time.Hour), "a"))
			n.must(note.Schedule(ctx, storage, "b", time.Now().Add(time.Hour), "b"))
			for _, wantExisted := range []bool{true, false} {
				existed, err := storage.Unschedule(ctx, "gone")
				n.must(err)
				want(t, "Unschedule", existed, wantExisted)
			}
			_ = storage.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
				_, err := tx.Unschedule(ctx, "b")
				n.must(errors.Join(err, note.Schedule(ctx, tx, "d", time.Now(), "d"), note.Schedule(ctx, tx, "c", time.Now(), "x")))
				want(t, "in a transaction", list(ctx, s, actor.ListOptions{Reverse: true, Limit: 2}), `d="d"@0s c="x"@0s `)
				return errRefusal
			})
			want(t, "all", list(ctx, s, actor.ListOptions{}), `a="a"@4h0m0s b="b"@1h0m0s c="c"@3h0m0s `)
			want(t, "by prefix", list(ctx, s, actor.ListOptions{Prefix: "c"}), `c="c"@3h0m0s `)
		})
		advance(time.Hour - time.Millisecond)
		n.wantNotes("a", "")
		n.Restart()
		advance(time.Millisecond)
		n.wantNotes("a", "b")
		n.Stop()
		advance(5 * time.Hour)
		n.Restart()
		synctest.Wait()
		n.wantNotes("a", "b c a")

		n.schedule("wiped", time.Minute, "wiped")
		n.handle(func(ctx context.Context, s actor.State, text string) error {
			n.runs.add("%s[%s]", text, list(ctx, s, actor.ListOptions{Prefix: "tick"}))
			if len(text) == 3 {
				return s.Storage().DeleteAll(ctx)
			}
			return errors.Join(note.Schedule(ctx, s.Storage(), "tick", time.Now().Add(time.Second), text+"."), s.Storage().Sync(ctx))
		})
		n.schedule("tick", 0, ".")
		advance(time.Hour)
		n.runs.want(t, ".[] ..[] ...[]")
		want(t, "stored keys", n.keyCount(), 0)
	})
}

func TestNamedAlarmsBelongToTheObjectsData(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.schedule("exported", time.Hour, "exported")
		advance(10 * time.Minute) // an object that has only an alarm keeps its record
		var stream bytes.Buffer
		n.must(n.Store().ExportObject(n.thing.ID, &stream))
		n.schedule("later", time.Minute, "later")
		wantErr(t, "Restore", n.Admin().Restore(n.t.Context(), n.thing, false, &stream), objectadmin.ErrHasData)
		n.must(n.Admin().Restore(n.t.Context(), n.thing, true, &stream))
		advance(time.Hour)
		n.wantNotes("a", "exported")

		n.broken.Store(true)
		n.schedule("deleted", time.Minute, "deleted")
		n.send("b", "1")
		n.must(n.Host.DeleteObject(n.t.Context(), n.thing.ID))
		n.broken.Store(false)
		advance(time.Hour)
		n.wantNotes("a", "")
		n.wantNotes("b", "1")
	})
}

func TestInvalidDurableCalls(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		n.in("a", func(ctx context.Context, s actor.State) {
			b := s.Object("Thing", "b")
			for what, call := range map[string]actor.DurableCall{
				"no method": {}, "not JSON": {Method: "note", Argument: json.RawMessage("{")}, "negative": {Method: "note", RetryFor: -1},
				"misspelled failure method": {Method: "note", OnFailure: "noteFailde"},
			} {
				wantErr(t, what, b.Send(ctx, call), actor.ErrCall)
			}
			wantErr(t, "large", note.Send(ctx, b, strings.Repeat("x", actor.MaxCallBytes)), actor.ErrCallTooLarge)
			wantErr(t, "unknown class", note.Send(ctx, s.Object("Nothing", "b"), ""), actor.ErrUnknownClass)
			wantErr(t, "no name", note.Schedule(ctx, s.Storage(), "", time.Now(), ""), actor.ErrKey)
			wantErr(t, "no time", note.Schedule(ctx, s.Storage(), "x", time.Time{}, ""), actor.ErrAlarmTime)
			wantErr(t, "misspelled alarm", s.Storage().Schedule(ctx, "x", time.Now(), actor.DurableCall{Method: "noet"}), actor.ErrCall)
			n.must(b.Send(ctx, actor.DurableCall{Method: "note", Argument: json.RawMessage("1")}))
		})
		want(t, "a wrong argument", n.calls("a")[0].Failure.Code, actor.FailureBadArgument)
	})
}

func TestDurableCallLimits(t *testing.T) {
	if testing.Short() {
		t.Skip("stores 100,000 jobs")
	}
	withNotary(t, host.Config{}, func(n *notary) {
		n.broken.Store(true)
		large := strings.Repeat("x", actor.MaxCallBytes-2)
		for part := range 25 {
			n.in("a", func(ctx context.Context, s actor.State) {
				for range actor.MaxCalls / 25 {
					n.must(note.Send(ctx, s.Object("Thing", "b"), ""))
				}
				for i := range 21 {
					if err := note.Schedule(ctx, s.Storage(), fmt.Sprint(part, "/", i), time.Now().Add(time.Hour), large); part < 24 {
						n.must(err)
					}
				}
			})
		}
		n.in("a", func(ctx context.Context, s actor.State) {
			n.must(appendNote(ctx, s, "intact"))
			wantErr(t, "Send", note.Send(ctx, s.Object("Thing", "c"), ""), actor.ErrTooManyCalls)
			wantErr(t, "Schedule", note.Schedule(ctx, s.Storage(), "new", time.Now(), large), actor.ErrTooManyAlarms)
			n.must(note.Schedule(ctx, s.Storage(), "0/0", time.Now().Add(time.Hour), large))
			_, err := s.Storage().Unschedule(ctx, "0/1")
			n.must(errors.Join(err, note.Schedule(ctx, s.Storage(), "new", time.Now().Add(time.Hour), large)))
		})
		n.wantNotes("a", "intact")
		if !strings.Contains(n.Log.String(), "limit=durable_calls") {
			t.Error("the limit was not reported")
		}
	})
}

func TestDurableCallCommits(t *testing.T) {
	withNotary(t, host.Config{}, func(n *notary) {
		const calls = 1000
		n.handle(func(ctx context.Context, s actor.State, text string) error {
			return s.Storage().Put(ctx, "last", []byte(text))
		})
		commits := n.countCommits()
		n.send("b", slices.Repeat([]string{"x"}, calls)...)
		n.wantCalls("a", "")
		t.Logf("%.3f commits per call", float64(commits.Load())/calls)
		want(t, "commits", commits.Load(), int64(1+calls+(calls+63)/64))
		advance(time.Hour)
		commits.Store(0)
		advance(100 * time.Hour)
		want(t, "commits while nothing is pending", commits.Load(), 0)
	})
}

var manySenders = flag.Int("senders", 10_000, "the number of senders in TestManySendersAndReceivers")

func TestManySendersAndReceivers(t *testing.T) {
	senders, receivers := *manySenders, 10_000
	if testing.Short() {
		senders, receivers = 2500, 2500
	}
	withNotary(t, host.Config{MaxActivations: 2000}, func(n *notary) {
		var runs, goroutines atomic.Int64
		n.handle(func(context.Context, actor.State, string) error {
			if runs.Add(1)%100 == 0 {
				goroutines.Store(max(goroutines.Load(), int64(runtime.NumGoroutine())))
			}
			return nil
		})
		// The calls are stored directly, so that all of them are due when the node gains its shards.
		b := n.Target("Thing", "b")
		store := func(from, to record.Target, number uint64) {
			c := record.Call{ID: record.CallID{Stream: rand.Uint64(), Number: number}, From: from, To: to}
			c.Method, c.Argument, c.RetryFor = "note", json.RawMessage(`""`), time.Hour
			job := record.Job{Key: record.JobCall.PeerKey(to.ID, number), Due: time.Now().UnixMilli(), Value: c.Append(nil)}
			n.Committer.Commit(from.ID, 1, (&record.Batch{Object: from.ID, Jobs: []record.JobChange{{Job: job}}}).Append(nil), n.must)
		}
		for shard := range uint32(4) {
			n.Host.Shards().SetOwnership(shard, 0)
		}
		for i := range senders {
			store(n.Target("Thing", "s"+strconv.Itoa(i)), b, 1)
		}
		for i := range receivers {
			store(b, n.Target("Thing", "r"+strconv.Itoa(i)), uint64(i+1))
		}
		synctest.Wait()
		before := int64(runtime.NumGoroutine())
		n.failover()
		advance(time.Minute)
		want(t, "calls that ran", runs.Load(), int64(senders+receivers))
		if added := goroutines.Load() - before; added > 1500 {
			t.Errorf("the calls took %d goroutines", added)
		}
		advance(time.Hour)
		want(t, "stored keys", n.keyCount(), 0)
	})
}
