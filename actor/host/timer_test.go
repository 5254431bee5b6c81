package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const tickInterval = 50 * time.Millisecond

// withTicker runs a test on an object whose constructor starts a ticker with the given function.
func withTicker(t *testing.T, tick func(ctx context.Context, s actor.State, tick actor.Tick) error, test func(*testNode, actor.Timer)) {
	t.Helper()
	var ticker actor.Timer
	class := behavior{start: func(ctx context.Context, s actor.State) (err error) {
		ticker, err = s.Every(ctx, tickInterval, func(ctx context.Context, at actor.Tick) error { return tick(ctx, s, at) })
		return err
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/")
		test(b, ticker)
		ticker.Stop()
		advance(time.Second) // the last tick may be sleeping
	})
}

// sinceStart returns a time as milliseconds since the start of the bubble.
func sinceStart(at time.Time) int64 {
	return at.Sub(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).Milliseconds()
}

func TestTickerDoesNotDrift(t *testing.T) {
	ticks := 0
	withTicker(t, func(_ context.Context, _ actor.State, tick actor.Tick) error {
		if ticks++; sinceStart(time.Now()) != int64(ticks)*50 || !tick.Time.Equal(time.Now()) || tick.Skipped != 0 {
			t.Errorf("tick %d = %+v at %d ms", ticks, tick, sinceStart(time.Now()))
		}
		sleep(7 * time.Millisecond)
		return nil
	}, func(b *testNode, _ actor.Timer) {
		advance(2*time.Minute + 10*time.Millisecond) // longer than the idle timeout
		want(t, "ticks", ticks, 2400)
	})
}

func TestTickerSkipsMissedTicks(t *testing.T) {
	for name, yields := range map[string]bool{"holding the gate": false, "at a yield point": true} {
		t.Run(name, func(t *testing.T) {
			var d traceLog
			withTicker(t, func(ctx context.Context, s actor.State, tick actor.Tick) error {
				d.add("%d@%d-%d", sinceStart(tick.Time), sinceStart(time.Now()), tick.Skipped)
				switch {
				case sinceStart(tick.Time) != 100:
				case yields:
					return s.Yield(ctx, func() { sleep(170 * time.Millisecond) })
				default:
					sleep(170 * time.Millisecond)
				}
				return nil
			}, func(*testNode, actor.Timer) {
				advance(320 * time.Millisecond)
				d.want(t, "50@50-0 100@100-0 250@270-2 300@300-0")
			})
		})
	}
}

func TestOverrunningTickerLetsRequestsIn(t *testing.T) {
	withTicker(t, func(context.Context, actor.State, actor.Tick) error { sleep(80 * time.Millisecond); return nil },
		func(b *testNode, _ actor.Timer) {
			advance(time.Second)
			c := b.begin("/", "")
			advance(80 * time.Millisecond)
			b.wantBody(c, "a request after one tick", "")
		})
}

func TestTickIsAnOrdinaryEvent(t *testing.T) {
	ticks := 0
	withTicker(t, func(ctx context.Context, s actor.State, _ actor.Tick) error {
		ticks++
		wantErr(t, "Put", s.Storage().Put(ctx, "n", fmt.Append(nil, ticks)), nil)
		if ticks == 3 {
			panic("on purpose")
		}
		return errors.New("only logged")
	}, func(b *testNode, _ actor.Timer) {
		advance(time.Minute)
		want(t, "ticks until the panic", ticks, 3)
		want(t, "the last tick that committed", b.stored("n"), "2")
		want(t, "logged errors", strings.Count(b.Log.String(), "only logged"), 2)
	})
}

func TestStopCancelsAQueuedTick(t *testing.T) {
	ticks := 0
	class := behavior{serve: routes{"/": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
		ticker, err := s.Every(r.Context(), tickInterval, func(context.Context, actor.Tick) error { ticks++; return nil })
		if err != nil {
			return err
		}
		sleep(2 * tickInterval)
		ticker.Stop()
		ticker.Stop()
		return nil
	}}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/")
		advance(2 * time.Minute)
		want(t, "ticks", ticks, 0)
		want(t, "activations", b.Host.Stats().Activations, 0)
	})
}

func TestStoppedTickerAllowsEviction(t *testing.T) {
	withTicker(t, func(context.Context, actor.State, actor.Tick) error { return nil }, func(b *testNode, ticker actor.Timer) {
		advance(20*time.Minute + time.Millisecond)
		want(t, "activations with a ticker", b.Host.Stats().Activations, 1)
		ticker.Stop()
		advance(2 * time.Minute)
		want(t, "activations without", b.Host.Stats().Activations, 0)
	})
}

func TestAfterFunc(t *testing.T) {
	var d traceLog
	class := behavior{start: func(ctx context.Context, s actor.State) error {
		for _, after := range []time.Duration{-time.Second, time.Second, 2 * time.Second, time.Minute} {
			timer, err := s.AfterFunc(ctx, after, func(context.Context) error { d.add("%d", sinceStart(time.Now())); return nil })
			if err != nil {
				return err
			}
			if after == time.Second {
				timer.Stop()
			}
		}
		_, err := s.Every(ctx, 0, nil)
		wantErr(t, "Every(0)", err, actor.ErrInterval)
		_, err = s.AfterFunc(context.Background(), 0, nil)
		wantErr(t, "AfterFunc outside a handler", err, actor.ErrNotInHandler)
		return nil
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/")
		advance(10 * time.Second)
		b.Host.Disown(b.thing.ID)
		advance(time.Hour)
		d.want(t, "0 2000")
	})
}

// A reload does not wait for work that is older than its grace period, except while that holds the gate.
func TestReloadAndTimers(t *testing.T) {
	var chain func(ctx context.Context, s actor.State) error
	chain = func(ctx context.Context, s actor.State) error {
		_, err := s.AfterFunc(ctx, tickInterval, func(ctx context.Context) error { return chain(ctx, s) })
		return err
	}
	ticker := func(f func(context.Context, actor.State) error) func(context.Context, actor.State) error {
		return func(ctx context.Context, s actor.State) error {
			_, err := s.Every(ctx, tickInterval, func(ctx context.Context, _ actor.Tick) error { return f(ctx, s) })
			return err
		}
	}
	for _, tt := range []struct {
		name  string
		start func(context.Context, actor.State) error
		took  time.Duration
	}{
		{"one timer", func(ctx context.Context, s actor.State) error {
			_, err := s.AfterFunc(ctx, 3*time.Second, func(context.Context) error { return nil })
			return err
		}, 0},
		{"a chain of timers", chain, 0},
		{"a ticker", ticker(func(context.Context, actor.State) error { return nil }), 0},
		{"ticks that never leave the gate", ticker(func(context.Context, actor.State) error {
			sleep(350 * time.Millisecond)
			return nil
		}), 100 * time.Millisecond},
		{"a tick at a yield point", ticker(func(ctx context.Context, s actor.State) error {
			return s.Yield(ctx, func() { sleep(2 * time.Second) })
		}), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inBubble(t, behavior{start: tt.start}.class(), func(b *testNode) {
				b.get("/")
				advance(time.Second)
				took := b.reload()
				if took < tt.took || took > tt.took+30*time.Millisecond {
					t.Errorf("Reload took %v, want %v", took, tt.took)
				}
				want(t, "activations, as there is no socket", b.Host.Stats().Activations, 0)
			})
		})
	}
}

// reload reloads the class Thing and returns the time taken.
func (b *testNode) reload() time.Duration {
	b.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(b.t.Context(), 30*time.Second)
	defer cancel()
	wantErr(b.t, "Reload", b.Host.Reload(ctx, "Thing", func(actor.ID) bool { return true }), nil)
	advance(0)
	return time.Since(began)
}

func TestTickerDoesNotDelayHandover(t *testing.T) {
	withTicker(t, func(context.Context, actor.State, actor.Tick) error { return nil }, func(b *testNode, _ actor.Timer) {
		advance(time.Millisecond)
		want(t, "Leave took", b.leave(b.t.Context()), 0)
	})
}
