package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// setAlarm is a route that sets the alarm to a duration from now.
func setAlarm(s actor.State, _ http.ResponseWriter, r *http.Request) error {
	d, err := time.ParseDuration(r.URL.Query().Get("in"))
	if err != nil {
		return err
	}
	return s.Storage().SetAlarm(r.Context(), time.Now().Add(d))
}

// getAlarm is a route that returns the milliseconds until the alarm.
func getAlarm(s actor.State, w http.ResponseWriter, r *http.Request) error {
	at, ok, err := s.Storage().Alarm(r.Context())
	if ok {
		fmt.Fprint(w, time.Until(at).Milliseconds())
	} else {
		fmt.Fprint(w, "none")
	}
	return err
}

// alarmClass returns a class whose alarm records its time and runs f.
func alarmClass(d *traceLog, f func(ctx context.Context, s actor.State, info actor.AlarmInfo) error) actor.Class {
	var start time.Time
	return behavior{
		serve: routes{
			"/set": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
				start = time.Now()
				return setAlarm(s, w, r)
			},
			"/get": getAlarm,
			"/delete": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				return s.Storage().DeleteAlarm(r.Context())
			},
			"/value": value,
		}.serve,
		alarm: func(ctx context.Context, s actor.State, info actor.AlarmInfo) error {
			d.add("%s#%d", time.Since(start).Round(time.Second), info.RetryCount)
			if f == nil {
				return nil
			}
			return f(ctx, s, info)
		},
	}.class()
}

func TestSettingTheAlarm(t *testing.T) {
	var d traceLog
	inBubble(t, alarmClass(&d, nil), func(b *testNode) {
		b.get("/set?in=1h")
		want(t, "the alarm in ms", b.get("/get"), "3600000")
		b.get("/set?in=2s") // the last one wins
		advance(2*time.Second - time.Millisecond)
		d.want(t, "")
		advance(time.Millisecond)
		d.want(t, "2s#0")
		advance(2 * time.Hour)
		d.want(t, "")
		want(t, "the alarm after its run", b.get("/get"), "none")

		b.get("/set?in=-1h") // an alarm in the past fires at once
		d.want(t, "0s#0")

		b.get("/set?in=1m")
		b.get("/delete")
		want(t, "the deleted alarm", b.get("/get"), "none")
		advance(time.Hour)
		d.want(t, "")
	})
}

func TestInvalidAlarms(t *testing.T) {
	var f func(ctx context.Context, s actor.State)
	inBubble(t, scripted(&f), func(b *testNode) {
		f = func(ctx context.Context, s actor.State) {
			for _, at := range []time.Time{{}, time.Unix(0, 0), time.Unix(-1, 0)} {
				wantErr(t, fmt.Sprintf("SetAlarm(%v)", at), s.Storage().SetAlarm(ctx, at), actor.ErrAlarmTime)
			}
			wantErr(t, "SetAlarm", s.Storage().SetAlarm(ctx, time.UnixMilli(1)), nil)
		}
		b.get("/")
	})
	sleeper := handler(func(s actor.State, w http.ResponseWriter, r *http.Request) {
		wantErr(t, "SetAlarm without an Alarm method", s.Storage().SetAlarm(r.Context(), time.Now()), actor.ErrNoAlarm)
	})
	inBubble(t, sleeper, func(b *testNode) { b.get("/") })
	hopeful := actor.Class{New: func(ctx context.Context, s actor.State) (http.Handler, error) {
		// During the constructor, the interfaces that the object implements are still unknown.
		return http.NotFoundHandler(), s.Storage().SetAlarm(ctx, time.Now().Add(time.Second))
	}}
	inBubble(t, hopeful, func(b *testNode) {
		b.begin("/", "")
		advance(time.Minute)
		if _, ok, _ := b.Store().Alarm(b.thing.ID); ok {
			t.Error("an alarm without an Alarm method was not dropped")
		}
		if log := b.Log.String(); !strings.Contains(log, "no Alarm method") {
			t.Errorf("the log does not mention the dropped alarm:\n%s", log)
		}
	})
}

// Rounding to milliseconds must not make an alarm fire early.
func TestAlarmIsNeverEarly(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "a clock that is early": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			wantVariant(t, checkNeverEarly(t, broken), broken)
		})
	}
}

func checkNeverEarly(t *testing.T, broken bool) (err error) {
	t.Helper()
	var d traceLog
	class := behavior{
		serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
			_ = s.Storage().SetAlarm(r.Context(), time.Now().Add(time.Millisecond+1))
		},
		alarm: func(context.Context, actor.State, actor.AlarmInfo) error { d.add("alarm"); return nil },
	}.class()
	inBubble(t, class, func(b *testNode) {
		if broken {
			b.Host.InjectBug(fault.EarlyAlarm)
		}
		b.get("/")
		advance(time.Millisecond)
		synctest.Wait()
		if d.take() != "" {
			err = fmt.Errorf("%w: the alarm fires before its time", errVariant)
			return
		}
		advance(time.Millisecond)
		d.want(t, "alarm")
	})
	return err
}

func TestAlarmStateDuringHandler(t *testing.T) {
	var d traceLog
	runs := 0
	class := alarmClass(&d, func(ctx context.Context, s actor.State, info actor.AlarmInfo) error {
		st := s.Storage()
		if runs++; runs > 1 {
			return nil
		}
		_, ok, _ := st.Alarm(ctx)
		want(t, "there is an alarm while it runs", ok, false)
		at := time.Now().Add(30 * time.Second)
		wantErr(t, "SetAlarm", st.SetAlarm(ctx, at), nil)
		got, ok, _ := st.Alarm(ctx)
		want(t, "the new alarm", fmt.Sprint(got.Sub(at), ok), "0s true")
		return errors.New("fails after all")
	})
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=1s")
		advance(time.Hour)
		d.want(t, "1s#0 31s#0")
	})
}

func TestAlarmThatIsDeletedInItsRunIsNotRetried(t *testing.T) {
	for name, remove := range map[string]func(ctx context.Context, st actor.Storage) error{
		"DeleteAlarm": func(ctx context.Context, st actor.Storage) error { return st.DeleteAlarm(ctx) },
		"DeleteAll":   func(ctx context.Context, st actor.Storage) error { return st.DeleteAll(ctx) },
	} {
		var d traceLog
		class := alarmClass(&d, func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error {
			wantErr(t, name, remove(ctx, s.Storage()), nil)
			return errors.New("fails after all")
		})
		inBubble(t, class, func(b *testNode) {
			b.get("/set?in=1s")
			advance(time.Hour)
			d.want(t, "1s#0")
		})
	}
}

func TestAlarmChangeRolledBack(t *testing.T) {
	var d traceLog
	class := alarmClass(&d, func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error {
		return s.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
			defer tx.Rollback()
			return tx.SetAlarm(ctx, time.Now().Add(time.Hour))
		})
	})
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=1s")
		advance(3 * time.Hour)
		d.want(t, "1s#0")
		want(t, "the alarm", b.get("/get"), "none")
	})
}

func TestAlarmThatFailsIsRetriedSixTimes(t *testing.T) {
	failures := map[string]func(ctx context.Context, s actor.State) error{
		"an error": func(context.Context, actor.State) error { return errors.New("no") },
		"a panic":  func(context.Context, actor.State) error { panic("no") },
		"an abort": func(ctx context.Context, s actor.State) error {
			s.Abort(ctx, actor.AbortOptions{})
			return nil
		},
		"an open transaction": func(ctx context.Context, s actor.State) error {
			_, err := s.Storage().Begin(ctx)
			return err
		},
	}
	for name, broken := range failures {
		var times []time.Time
		class := behavior{
			serve: routes{"/set": setAlarm, "/get": getAlarm, "/value": value}.serve,
			alarm: func(ctx context.Context, s actor.State, info actor.AlarmInfo) error {
				want(t, name+": RetryCount", info.RetryCount, len(times))
				times = append(times, time.Now())
				_ = s.Storage().Put(ctx, "k", []byte("v"))
				return broken(ctx, s)
			},
		}.class()
		inBubble(t, class, func(b *testNode) {
			b.get("/set?in=1s")
			scheduled := time.Now().Add(time.Second)
			advance(2 * time.Second)
			left := b.get("/get") // returns the time of the pending retry
			want(t, name+": an alarm is set while a retry is pending", left != "none", true)
			advance(time.Hour)
			if len(times) != 7 {
				t.Fatalf("%s: %d runs, want 7", name, len(times))
			}
			want(t, name+": the first run", times[0].Sub(scheduled), 0)
			for i := 1; i < 7; i++ {
				wait := times[i].Sub(times[i-1])
				if least := time.Second << i; wait < least || wait > least+least/4 {
					t.Errorf("%s: retry %d after %v, want %v to %v", name, i, wait, least, least+least/4)
				}
			}
			want(t, name+": the alarm after the last retry", b.get("/get"), "none")
			kept := map[bool]string{true: "v", false: "-"}[name == "an error"]
			want(t, name+": what the runs wrote", b.get("/value?key=k"), kept)
		})
	}
}

func TestAlarmSuccessEndsRetries(t *testing.T) {
	var d traceLog
	class := alarmClass(&d, func(_ context.Context, _ actor.State, info actor.AlarmInfo) error {
		if info.RetryCount < 2 {
			return errors.New("no")
		}
		return nil
	})
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=0s")
		advance(time.Hour)
		if got := d.take(); !strings.HasSuffix(got, "#2") || strings.Count(got, "#") != 3 {
			t.Errorf("runs: %s, want three", got)
		}
		b.get("/set?in=0s")
		synctest.Wait()
		d.take()
		want(t, "the alarm", b.get("/get") != "none", true) // the new alarm's retry count starts at 0, so it fails again
	})
}

func TestAbortedAlarmMayBeDropped(t *testing.T) {
	var d traceLog
	class := alarmClass(&d, func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error {
		s.Abort(ctx, actor.AbortOptions{DropAlarm: true})
		return nil
	})
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=1s")
		advance(time.Hour)
		d.want(t, "1s#0")
		want(t, "the alarm", b.get("/get"), "none")
	})
}

func TestAlarmTimeout(t *testing.T) {
	for name, wait := range map[string]func(ctx context.Context, s actor.State) error{
		"holding the gate": func(context.Context, actor.State) error { sleep(16 * time.Minute); return nil },
		"waiting outside": func(ctx context.Context, s actor.State) error {
			return s.Outside(ctx, func(ctx context.Context) error { sleep(16 * time.Minute); return nil })
		},
	} {
		var d traceLog
		class := alarmClass(&d, func(ctx context.Context, s actor.State, info actor.AlarmInfo) error {
			if info.RetryCount == 0 {
				return wait(ctx, s)
			}
			return nil
		})
		inBubble(t, class, func(b *testNode) {
			b.get("/set?in=0s")
			advance(15*time.Minute - time.Second)
			synctest.Wait()
			if log := b.Log.String(); strings.Contains(log, "ended=true") {
				t.Errorf("%s: the log before the limit:\n%s", name, log)
			}
			advance(time.Hour)
			got := d.take()
			if !strings.HasPrefix(got, "0s#0 ") || !strings.HasSuffix(got, "#1") || strings.Count(got, "#") != 2 {
				t.Errorf("%s: runs %s, want a second one after the limit", name, got)
			}
		})
	}
}

func TestAlarmOutlivesACrashOfItsNode(t *testing.T) {
	var d traceLog
	gate := newLatch()
	var mu sync.Mutex
	running, limit := 0, 0
	class := alarmClass(&d, func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error {
		mu.Lock()
		running++
		limit = max(limit, running)
		mu.Unlock()
		_ = s.Storage().Put(ctx, "k", []byte("v"))
		gate.wait()
		mu.Lock()
		running--
		mu.Unlock()
		return nil
	})
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=1s")
		advance(2 * time.Second)
		d.want(t, "1s#0")
		b.Crash(gate.open) // during the run
		synctest.Wait()
		d.want(t, "2s#0")
		want(t, "stored by the run", b.get("/value?key=k"), "v")
		advance(time.Hour)
		d.want(t, "")

		b.get("/set?in=1s")
		b.Committer.Hold()
		advance(2 * time.Second)
		d.want(t, "1s#0")
		b.Crash(nil) // after the run, but before its last batch has committed
		synctest.Wait()
		d.want(t, "2s#0")
		b.Crash(nil) // after the run's last batch has committed
		advance(time.Hour)
		d.want(t, "")
	})
	want(t, "most runs at a time", limit, 1)
}

func TestAlarmsThatCameDueWhileTheNodeWasDown(t *testing.T) {
	var d traceLog
	inBubble(t, alarmClass(&d, nil), func(b *testNode) {
		b.get("/set?in=1m")
		b.Stop()
		advance(time.Hour)
		d.want(t, "")
		b.Restart()
		d.want(t, "1h0m0s#0")
	})
}

func TestAlarmsFollowTheOwnership(t *testing.T) {
	var d traceLog
	inBubble(t, alarmClass(&d, nil), func(b *testNode) {
		own := func(n uint64, err error) {
			b.Committer.FailOwnership(err)
			b.Committer.SetOwnership(n)
			for shard := range uint32(4) {
				b.Host.Shards().SetOwnership(shard, n)
			}
		}
		b.get("/set?in=1m")
		own(0, actor.ErrNotOwner)
		advance(time.Hour)
		d.want(t, "")
		own(2, nil)
		d.want(t, "1h0m0s#0")
		b.get("/set?in=1m")
		advance(time.Minute)
		d.want(t, "1m0s#0")
	})
}

// While a change to an alarm is uncommitted, the alarm must not run and the scheduler must not busy-loop.
func TestAlarmIsMovedWhileItComesDue(t *testing.T) {
	var d traceLog
	inBubble(t, alarmClass(&d, nil), func(b *testNode) {
		b.get("/set?in=10s")
		b.Committer.Hold()
		moving := b.begin("/set?in=1h", "")
		advance(time.Minute)
		d.want(t, "")
		b.Committer.Release()
		b.wantBody(moving, "the call that moves the alarm", "")
		advance(time.Hour)
		d.want(t, "1h0m0s#0")
	})
}

// If the last batch of an alarm handler is lost, the alarm runs again and its retry count stays the same.
func TestLostAlarmCommitUsesNoRetry(t *testing.T) {
	var d traceLog
	class := alarmClass(&d, nil)
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=1s")
		b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return hosttest.Reject })
		for range 20 {
			advance(time.Second)
			b.Committer.NextOwnership()
		}
		b.Committer.SetOutcome(nil)
		advance(10 * time.Second)
		got := d.take()
		if n := strings.Count(got, "#"); n < 10 || strings.Count(got, "#0") != n {
			t.Errorf("runs: %s, want 10 or more with no failure counted", got)
		}
		advance(time.Hour)
		d.want(t, "")
	})
}

// A failing constructor postpones the alarm without counting against the retry limit.
func TestAlarmsOfAnObjectThatDoesNotStart(t *testing.T) {
	var broken atomic.Bool
	var starts atomic.Int32
	class := behavior{
		start: func(context.Context, actor.State) error {
			if starts.Add(1); broken.Load() {
				return errors.New("no")
			}
			return nil
		},
		serve: routes{"/set": setAlarm, "/get": getAlarm}.serve,
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=5m")
		broken.Store(true)
		starts.Store(0)
		advance(time.Hour)
		if n := starts.Load(); n < 8 || n > 20 {
			t.Errorf("%d starts in an hour, want continued attempts with backoff", n)
		}
		if alarm, ok, err := b.Store().Alarm(b.thing.ID); !ok || alarm.Retries != 0 {
			t.Errorf("stored alarm = %+v, %t, %v, want one with no retries used", alarm, ok, err)
		}
		broken.Store(false)
		advance(7 * time.Minute)
		want(t, "the alarm", b.get("/get"), "none")
	})
}

// When many alarms come due together, each runs once and the concurrency limit is respected.
func TestManyAlarmsAtOnce(t *testing.T) {
	const objects, maxRunning = 700, 256
	var mu sync.Mutex
	running, limit, done := 0, 0, map[string]int{}
	class := behavior{
		serve: routes{"/set": setAlarm}.serve,
		alarm: func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error {
			count := func(n int) {
				mu.Lock()
				defer mu.Unlock()
				running += n
				limit = max(limit, running)
			}
			count(1)
			defer count(-1)
			err := s.Outside(ctx, func(context.Context) error { sleep(time.Second); return nil })
			mu.Lock()
			done[s.Name()]++
			mu.Unlock()
			return err
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		for i := range objects {
			b.MustCall(b.Target("Thing", fmt.Sprint(i)), "GET", "/set?in=10s", "")
		}
		advance(10*time.Second + time.Second*(objects/maxRunning+1))
		synctest.Wait()
		if len(done) != objects {
			t.Errorf("%d alarms ran, want %d", len(done), objects)
		}
		for name, n := range done {
			want(t, "runs of "+name, n, 1)
		}
		want(t, "most runs at once", limit, maxRunning)
	})
}

// While alarms wait for a slot, the scheduler does not scan the index again for each free slot. It
// also does not activate an object whose alarm was moved while it waited.
func TestAlarmBacklog(t *testing.T) {
	const objects, maxRunning = 600, 256
	var started, activated atomic.Int64
	var release chan struct{}
	class := behavior{
		serve: routes{"/set": setAlarm}.serve,
		alarm: func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error {
			started.Add(1)
			return s.Outside(ctx, func(context.Context) error { <-release; return nil })
		},
	}.class()
	construct := class.New
	class.New = func(ctx context.Context, s actor.State) (http.Handler, error) {
		activated.Add(1)
		return construct(ctx, s)
	}
	inBubble(t, class, func(b *testNode) {
		release = make(chan struct{})
		defer close(release)
		synctest.Wait()
		scanned := b.Host.CountScannedAlarms()
		set := func(from, to int, in string) {
			for i := from; i < to; i++ {
				b.MustCall(b.Target("Thing", fmt.Sprint(i)), "GET", "/set?in="+in, "")
			}
		}
		set(0, maxRunning, "1s")
		set(maxRunning, objects, "2s")
		advance(2 * time.Second)
		const moved = 50
		set(objects-moved, objects, "24h")
		advance(5 * time.Minute) // the waiting objects are evicted
		activated.Store(0)
		scanned.Store(0)
		finish := func(n int) {
			for range n {
				release <- struct{}{}
				synctest.Wait()
			}
		}
		const first = 40
		finish(first)
		want(t, "alarms started", started.Load(), maxRunning+first)
		if got := scanned.Load(); got > objects {
			t.Errorf("%d alarms were read from the index to start %d, want at most %d", got, first, objects)
		}
		finish(objects - moved - first)
		want(t, "alarms started in total", started.Load(), objects-moved)
		want(t, "objects activated", activated.Load(), objects-moved-maxRunning)
	})
}

func TestAlarmsThatCannotRunDoNotStarveOthers(t *testing.T) {
	const gone = 1100 // above the concurrency limit in each shard
	var d traceLog
	class := behavior{
		serve: routes{"/set": setAlarm}.serve,
		alarm: func(_ context.Context, s actor.State, _ actor.AlarmInfo) error { d.add("%s", s.Name()); return nil },
	}.class()
	classes := map[string]actor.Class{"Thing": class, "Gone": class}
	inBubbleWith(t, host.Config{Classes: classes}, func(b *testNode) {
		for i := range gone {
			b.MustCall(b.Target("Gone", fmt.Sprint(i)), "GET", "/set?in=1m", "")
		}
		delete(classes, "Gone") // simulate a binary without this class
		b.Restart()
		for i := range 8 {
			b.MustCall(b.Target("Thing", fmt.Sprint(i)), "GET", "/set?in=2m", "")
		}
		advance(2 * time.Minute)
		want(t, "alarms that ran", len(strings.Fields(d.take())), 8)
		classes["Gone"] = class
		b.Restart()
		advance(2 * time.Second)
		want(t, "alarms that ran after all", len(strings.Fields(d.take())), gone)
	})
}
