package host

import (
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// testTime is a reading of runnerPool.now, which is never zero.
const testTime = time.Second

// wantEnter checks whether an event holds the gate.
func wantEnter(t *testing.T, when string, g *inputGate, ev *event, want error) {
	t.Helper()
	if err := g.checkHolder(ev); !errors.Is(err, want) {
		t.Errorf("%s: enter = %v, want %v", when, err, want)
	}
}

// grantNext lets the next event have the gate, as an activation does.
func grantNext(t *testing.T, g *inputGate, want *event, begins bool) {
	t.Helper()
	if next := g.next(); next != want {
		t.Fatalf("the gate can be granted to %p, want %p", next, want)
	}
	if want != nil && g.grant(testTime, time.Hour) != begins {
		t.Fatalf("the event begins: %v, want %v", !begins, begins)
	}
}

func newTestGate(t *testing.T) *inputGate {
	t.Helper()
	g := &inputGate{}
	g.watchdog = watchdog{fire: func() {}}
	t.Cleanup(g.watchdog.pause)
	return g
}

// An overflowed deadline would expire at once.
func TestLargestLimitDoesNotOverflow(t *testing.T) {
	g := newTestGate(t)
	g.queue(newEvent(events.Request, nil), testTime)
	g.grant(testTime, math.MaxInt64)
	if _, _, due := g.checkWatchdog(testTime + time.Hour); due == watchdogExpire {
		t.Error("the event has expired")
	}
}

func TestGateIsHeldByOneEventAtATime(t *testing.T) {
	g := newTestGate(t)
	first, second := newEvent(events.Request, nil), newEvent(events.Request, nil)
	g.queue(first, testTime)
	g.queue(second, testTime)
	grantNext(t, g, first, true)
	wantEnter(t, "the first", g, first, nil)
	wantEnter(t, "the second", g, second, actor.ErrNotInHandler)
	grantNext(t, g, nil, false)
	if g.release(second) || !g.release(first) {
		t.Error("the gate was not released by the event that held it")
	}
	g.finish(first)
	wantEnter(t, "an event that has ended", g, first, actor.ErrNotInHandler)
	grantNext(t, g, second, true)
	if g.idle(testTime) {
		t.Error("the gate is idle while an event runs")
	}
	g.release(second)
	if g.finish(second) || !g.idle(testTime) {
		t.Error("the gate is not idle after its last event")
	}
}

func TestGateAfterAYield(t *testing.T) {
	g := newTestGate(t)
	waits, other, last := newEvent(events.Request, nil), newEvent(events.Request, nil), newEvent(events.Request, nil)
	g.queue(waits, testTime)
	g.queue(other, testTime)
	grantNext(t, g, waits, true)
	g.yield(waits, eventYielded)
	wantEnter(t, "outside", g, waits, actor.ErrNotInHandler)
	grantNext(t, g, other, true)
	resume, err := g.reacquire(waits, 0)
	if err != nil || resume == nil {
		t.Fatalf("comeBack = %v, %v, want a channel", resume, err)
	}
	g.queue(last, testTime)
	g.release(other)
	g.finish(other)
	grantNext(t, g, waits, false) // it runs before the event that was queued later
	select {
	case <-resume:
	default:
		t.Error("the event that has the gate again was not woken")
	}
	wantEnter(t, "back again", g, waits, nil)
}

func TestGateStaysClosedForAnEventThatBlocksOthers(t *testing.T) {
	g := newTestGate(t)
	start, other := newEvent(events.Start, nil), newEvent(events.Request, nil)
	g.start(start, testTime, time.Hour)
	g.queue(other, testTime)
	g.yield(start, eventYielded)
	grantNext(t, g, nil, false)
	if resume, err := g.reacquire(start, 0); resume != nil || err != nil {
		t.Errorf("comeBack = %v, %v, want no wait", resume, err)
	}
	wantEnter(t, "back again", g, start, nil)
}

func TestGateCloseReturnsUnstartedEvents(t *testing.T) {
	g := newTestGate(t)
	runs, away, waits := newEvent(events.Request, nil), newEvent(events.Request, nil), newEvent(events.Request, nil)
	for _, ev := range []*event{away, runs, waits} {
		g.queue(ev, testTime)
	}
	grantNext(t, g, away, true)
	g.yield(away, eventYielded)
	grantNext(t, g, runs, true)
	if _, err := g.reacquire(away, 0); err != nil {
		t.Fatal(err)
	}
	if left := g.close(); !slices.Equal(left, []*event{waits}) {
		t.Errorf("close returns %d events, want the one that did not begin", len(left))
	}
	wantEnter(t, "after the end", g, runs, actor.ErrEnded)
	grantNext(t, g, nil, false)
	if _, err := g.reacquire(away, 0); !errors.Is(err, actor.ErrEnded) {
		t.Errorf("comeBack after the end = %v, want ErrEnded", err)
	}
}

func TestWatchdogActions(t *testing.T) {
	g := newTestGate(t)
	ev := newEvent(events.Request, nil)
	g.queue(ev, testTime)
	if next := g.next(); next == nil || !g.grant(testTime, time.Minute) {
		t.Fatal("the event does not begin")
	}
	for _, tt := range []struct {
		now  time.Duration
		want watchdogAction
	}{
		{markAfter - 1, watchdogNone},
		{markAfter, watchdogMark},
		{reportAfter, watchdogReport},
		{reportAfter + 1, watchdogMark}, // its stack is logged once
		{time.Minute, watchdogExpire},
	} {
		if got, _, due := g.checkWatchdog(testTime + tt.now); got != ev || due != tt.want {
			t.Errorf("after %v: %v of %p, want %v", tt.now, due, got, tt.want)
		}
	}
	if expired, stuck := g.expire(ev); !expired || !stuck {
		t.Errorf("expire = %v, %v, want an event that is stuck", expired, stuck)
	}
	g.close()
	if expired, _ := g.expire(ev); expired {
		t.Error("an event expires after the end of its activation")
	}
	if !g.finish(ev) || g.stuck != nil {
		t.Error("the event is stuck after its end")
	}
}

func TestGateFailsOpenEventsOnce(t *testing.T) {
	g := newTestGate(t)
	cause := errors.New("a fault")
	reported := make(map[string]error)
	open := func(name string, kind events.Kind, batch uint64) *event {
		ev := newEvent(kind, func(err error) { reported[name] = err })
		ev.firstBatch = batch
		g.open.add(ev)
		return ev
	}
	culprit := open("culprit", events.Request, 0)
	open("wrote nothing", events.Request, 0)
	open("wrote", events.Request, 1)
	open("already responded", events.Request, 0).caller.take()
	blames := failureBlame{culprits: culprit.attributionLocked()}
	for _, tell := range g.failures(cause, blames, commitFailure{}) {
		tell()
	}
	if len(reported) != 3 || !errors.Is(reported["culprit"], cause) || !errors.Is(reported["wrote nothing"], actor.ErrRejected) ||
		!errors.Is(reported["wrote"], actor.ErrOutcomeUnknown) {
		t.Errorf("callers got %v", reported)
	}
	if again := g.failures(cause, blames, commitFailure{}); len(again) > 0 {
		t.Errorf("%d callers were notified twice", len(again))
	}
}

func TestMailboxLimitsUnstartedEvents(t *testing.T) {
	var m mailbox
	small, large := newEvent(events.Request, nil), newEvent(events.Request, nil)
	small.size, large.size = 1, maxMailboxBytes
	if m.full(&event{size: maxMailboxBytes + 1}, 2) != nil {
		t.Error("an event that is alone has no room")
	}
	m.add(small)
	room := m.full(large, 2)
	if room == nil {
		t.Fatal("there is room for more bytes than a mailbox may have")
	}
	m.add(newEvent(events.Request, nil))
	if m.full(&event{}, 2) == nil {
		t.Error("there is room for more events than a mailbox may have")
	}
	m.began(m.waiting.pop())
	select {
	case <-room:
	default:
		t.Error("the caller that waits for room was not woken")
	}
	if m.full(large, 2) != nil {
		t.Error("there is no room although started events do not count")
	}
}

func TestMailboxSerializesSocketMessages(t *testing.T) {
	var m mailbox
	socket := record.NewSocketID(1, 1)
	first, second, other := newEvent(events.Message, nil), newEvent(events.Message, nil), newEvent(events.Request, nil)
	first.source.conn, second.source.conn = socket, socket
	for _, ev := range []*event{first, second, other} {
		m.add(ev)
	}
	if got := m.waiting.all(); !slices.Equal(got, []*event{first, other}) {
		t.Fatalf("%d events wait for the gate, want the first message and the other event", len(got))
	}
	m.waiting.pop()
	m.began(first)
	m.ended(first)
	lost := newEvent(events.Request, nil)
	m.pushFront([]*event{lost})
	if got := m.takeAll(); !slices.Equal(got, []*event{lost, other, second}) {
		t.Errorf("takeAll returns %d events, want the lost socket's, the other one and the second message", len(got))
	}
}

func TestWatchdogTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var mu sync.Mutex // as activation.mu
		var firedAt []time.Duration
		var w watchdog
		w.fire = func() {
			mu.Lock()
			defer mu.Unlock()
			now := time.Since(began)
			firedAt = append(firedAt, now)
			if now < w.deadline {
				w.next(now)
			}
		}
		mu.Lock()
		w.start(0, 30*time.Second)
		mu.Unlock()
		time.Sleep(time.Minute)
		mu.Lock()
		if want := []time.Duration{markAfter, reportAfter, 30 * time.Second}; !slices.Equal(firedAt, want) {
			t.Errorf("fired at %v, want %v", firedAt, want)
		}
		firedAt = nil
		w.start(time.Since(began), time.Second)
		w.pause()
		mu.Unlock()
		time.Sleep(time.Minute)
		mu.Lock()
		defer mu.Unlock()
		if len(firedAt) > 0 || w.on() {
			t.Errorf("fired at %v while the watchdog is paused", firedAt)
		}
	})
}

func TestIllegalTransitionsPanic(t *testing.T) {
	for name, change := range map[string]func(){
		"a finished event runs":           func() { (&eventProgress{state: eventFinished}).become(eventRunning) },
		"a queued event yields":           func() { new(eventProgress).become(eventYielded) },
		"a running activation is settled": func() { (&activationLifecycle{state: activationRunning}).become(activationSettled) },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: no panic", name)
				}
			}()
			change()
		}()
	}
}
