package host_test

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// Each central guarantee has a checker, which must detect an injected bug that violates it.

// errVariant marks a violation found by a checker.
var errVariant = errors.New("guarantee violated")

// needsFaults skips the test unless it was built with the faults tag.
func needsFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("an injected bug needs -tags=faults")
	}
}

// A client sees only committed writes.
func TestOutputGate(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "an output gate that does not wait": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			class := handler(count)
			inBubble(t, class, func(b *testNode) {
				if broken {
					b.Host.InjectBug(fault.NoOutputGate)
				}
				wantVariant(t, checkOutputGate(b), broken)
			})
		})
	}
}

func checkOutputGate(b *testNode) (err error) {
	b.Committer.Hold()
	defer b.Committer.Release()
	var calls []*hosttest.Call
	for range 8 {
		calls = append(calls, b.begin("/increment", ""), b.begin("/", ""))
	}
	for range 10 {
		synctest.Wait()
		durable, _ := strconv.Atoi(b.stored("n"))
		for _, c := range calls {
			if !c.Done() {
				continue
			}
			if _, body, _ := c.Wait(); err == nil && body > strconv.Itoa(durable) {
				err = fmt.Errorf("%w: a client saw %s when %d was durable", errVariant, body, durable)
			}
		}
		b.Committer.Step(1)
	}
	return err
}

// After a crash, a batch is applied entirely or not at all.
func TestBatchIsAtomic(t *testing.T) {
	for outcome, broken := range map[hosttest.CommitOutcome]bool{
		hosttest.UnknownDropped: false, hosttest.UnknownApplied: false, hosttest.TornWrite: true,
	} {
		t.Run(fmt.Sprintf("outcome %d", outcome), func(t *testing.T) {
			wantVariant(t, checkAtomic(t, outcome), broken)
		})
	}
}

// checkAtomic sends requests that each write two keys and the alarm, and checks that all three
// agree after a crash. It repeats the run with the crash at a different batch each time.
func checkAtomic(t *testing.T, last hosttest.CommitOutcome) (err error) {
	t.Helper()
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		n := []byte(r.URL.Query().Get("n"))
		hour, _ := strconv.Atoi(string(n))
		err := errors.Join(
			s.Storage().Put(r.Context(), "a", n),
			s.Storage().Put(r.Context(), "b", n),
			s.Storage().SetAlarm(r.Context(), time.Now().Add(time.Duration(hour)*time.Hour)),
		)
		if err != nil {
			fail(w, err)
		}
	}}.class()
	for crash := 1; crash <= 4; crash++ {
		inBubble(t, class, func(b *testNode) {
			start := time.Now()
			b.Committer.SetOutcome(loseBatch(crash, last))
			for n := 1; n <= crash; n++ {
				b.begin(fmt.Sprintf("/?n=%d", n), "")
			}
			b.Crash(nil)
			alarm := "-"
			if a, ok, _ := b.Store().Alarm(b.thing.ID); ok {
				alarm = strconv.Itoa(int(time.UnixMilli(a.Scheduled).Sub(start) / time.Hour))
			}
			if x, y := b.stored("a"), b.stored("b"); x != y || x != alarm {
				err = errors.Join(err, fmt.Errorf("%w: after a crash in batch %d: a %s, b %s, alarm %s", errVariant, crash, x, y, alarm))
			}
		})
	}
	return err
}

// Once a batch is lost, no later batch commits. Every acknowledged write has committed.
func TestNothingCommitsOnTopOfALostBatch(t *testing.T) {
	for outcome, broken := range map[hosttest.CommitOutcome]bool{
		hosttest.Reject: false, hosttest.UnknownDropped: false, hosttest.UnknownApplied: false, hosttest.AckUnapplied: true,
	} {
		t.Run(fmt.Sprintf("outcome %d", outcome), func(t *testing.T) {
			wantVariant(t, checkSuccessors(t, outcome), broken)
		})
	}
}

func checkSuccessors(t *testing.T, outcome hosttest.CommitOutcome) (err error) {
	t.Helper()
	const writes = 10
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		if err := s.Storage().Put(r.Context(), r.URL.Path, nil); err != nil {
			fail(w, err)
		}
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		b.Committer.SetOutcome(loseBatch(5, outcome))
		var calls []*hosttest.Call
		for i := range writes {
			calls = append(calls, b.begin(fmt.Sprintf("/%02d", i), ""))
		}
		b.Committer.Release()
		synctest.Wait()
		gap := false
		for i, c := range calls {
			there := b.stored(fmt.Sprintf("/%02d", i)) != "-"
			if there && gap {
				err = errors.Join(err, fmt.Errorf("%w: write %d is there, one before it is not", errVariant, i))
			}
			if !there && c.Err() == nil {
				err = errors.Join(err, fmt.Errorf("%w: write %d was acknowledged and is not there", errVariant, i))
			}
			gap = gap || !there
		}
	})
	return err
}

func wantVariant(t *testing.T, err error, broken bool) {
	t.Helper()
	switch {
	case broken && !errors.Is(err, errVariant):
		t.Errorf("the checker did not catch the injected bug: %v", err)
	case !broken && err != nil:
		t.Error(err)
	}
}

// No acknowledged increment is lost, no matter after which batch the node crashes.
func TestCounterSurvivesCrashes(t *testing.T) {
	inBubble(t, handler(count), func(b *testNode) {
		acked := 0
		for round := range 12 {
			b.Committer.Hold()
			var calls []*hosttest.Call
			for range 5 {
				calls = append(calls, b.begin("/increment", ""))
			}
			b.Committer.Step(round % 6)
			synctest.Wait()
			b.Crash(nil)
			for _, c := range calls {
				if _, body, err := c.Wait(); err == nil {
					n, _ := strconv.Atoi(body)
					if n <= acked {
						t.Errorf("round %d: the number %d was given twice", round, n)
					}
					acked = max(acked, n)
				}
			}
			if n, _ := strconv.Atoi(b.get("/")); n < acked {
				t.Fatalf("round %d: the counter is %d after %d was acknowledged", round, n, acked)
			}
		}
	})
}
