package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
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
	"github.com/holdfast-dev/holdfast/actor/record"
)

// game counts its ticks and messages in memory, and saves them only in BeforeDeactivate. It ticks
// while it has sockets, and broadcasts the number of each tick.
type game struct {
	gameOptions
	state actor.State
	saved struct{ Ticks, Inputs int }

	awaited []chan struct{} // closed by the next tick
}

type gameOptions struct {
	trace     *traceLog                                // records the reasons of the hook; may be nil
	inTick    func(context.Context, actor.State) error // runs between counting and broadcasting; may be nil
	afterSave func(context.Context, actor.State) error // may be nil
}

func (o gameOptions) class() actor.Class {
	return actor.Class{New: func(ctx context.Context, s actor.State) (http.Handler, error) {
		g := &game{gameOptions: o, state: s}
		saved, _, err := actor.Get[struct{ Ticks, Inputs int }](ctx, s.Storage(), "game")
		if err != nil {
			return nil, err
		}
		g.saved = saved
		sockets, err := s.Sockets(ctx, "")
		if len(sockets) > 0 {
			_, err = s.Every(ctx, tickInterval, g.tick)
		}
		return g, err
	}}
}

func (g *game) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	routes{
		"/socket": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.Every(r.Context(), tickInterval, g.tick)
			return errors.Join(err, accept(s, w, r))
		},
		"/input": func(actor.State, http.ResponseWriter, *http.Request) error { g.saved.Inputs++; return nil },
		"/inputs": func(actor.State, http.ResponseWriter, *http.Request) error {
			_, err := fmt.Fprint(w, g.saved.Inputs)
			return err
		},
		"/yield": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			d, _ := time.ParseDuration(r.URL.RawQuery)
			err := s.Yield(r.Context(), func() { sleep(d) })
			g.saved.Inputs++
			return err
		},
		// After 100 ms, /call?NAME/PATH calls PATH of the object NAME.
		"/call": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			name, path, _ := strings.Cut(r.URL.RawQuery, "/")
			callee := s.Object("Thing", name)
			if err := s.Yield(r.Context(), func() { sleep(100 * time.Millisecond) }); err != nil {
				return err
			}
			response, err := callee.Do(r.Context(), httptest.NewRequest(http.MethodGet, "/"+path, nil))
			if err != nil {
				return err
			}
			return response.Body.Close()
		},
		"/timer": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			d, _ := time.ParseDuration(r.URL.RawQuery)
			_, err := s.AfterFunc(r.Context(), d, func(context.Context) error { return nil })
			return err
		},
		"/tick": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			ticked := make(chan struct{})
			g.awaited = append(g.awaited, ticked)
			return s.Yield(r.Context(), func() { <-ticked })
		},
		"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Yield(r.Context(), func() { <-r.Context().Done() })
		},
	}.serve(g.state, w, r)
}

func (g *game) SocketMessage(context.Context, actor.Socket, actor.Message) error {
	g.saved.Inputs++
	return nil
}

func (g *game) tick(ctx context.Context, _ actor.Tick) error {
	g.saved.Ticks++
	for _, ticked := range g.awaited {
		close(ticked)
	}
	g.awaited = nil
	if g.inTick != nil {
		if err := g.inTick(ctx, g.state); err != nil {
			return err
		}
	}
	return g.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: fmt.Append(nil, g.saved.Ticks)}, actor.BroadcastOptions{})
}

func (g *game) BeforeDeactivate(ctx context.Context, reason actor.DeactivationReason) error {
	if g.trace != nil {
		g.trace.add("%s", reason)
	}
	if err := actor.Put(ctx, g.state.Storage(), "game", g.saved); err != nil || g.afterSave == nil {
		return err
	}
	return g.afterSave(ctx, g.state)
}

// checkTicks reports whether a socket has received the ticks from 1 to at least n, each once.
func checkTicks(s *hosttest.Socket, n int) error {
	got := s.Received()
	for i, tick := range got {
		if tick != strconv.Itoa(i+1) {
			return fmt.Errorf("%w: message %d is tick %s", errVariant, i+1, tick)
		}
	}
	if len(got) < n {
		return fmt.Errorf("%w: %d ticks, want at least %d", errVariant, len(got), n)
	}
	return nil
}

// failover starts a new ownership epoch, and attaches the socket as its gateway would.
func (b *testNode) failover(s *hosttest.Socket) {
	b.t.Helper()
	b.Committer.NextOwnership()
	epoch, err := b.Committer.Ownership(b.thing.ID)
	wantErr(b.t, "Ownership", err, nil)
	b.Host.Shards().SetOwnership(b.Host.Shard(b.thing.ID), epoch)
	wantErr(b.t, "Attach", b.Host.Sockets().Attach(b.thing.ID, s.ID().Gateway(), []actor.SocketID{s.ID()}, 0), nil)
	synctest.Wait()
}

// A planned move rewinds no tick, and applies no message twice.
func TestMoveLosesNothing(t *testing.T) {
	for name, bug := range map[string]*fault.Fault{
		"sound": nil, "ticks after the hook": new(fault.TickAfterSave), "messages are not recorded": new(fault.UnrecordedInput),
	} {
		t.Run(name, func(t *testing.T) {
			if bug != nil {
				needsFaults(t)
			}
			inBubble(t, gameOptions{}.class(), func(b *testNode) {
				if bug != nil {
					b.Host.InjectBug(*bug)
				}
				s := b.NewGateway().Dial(b.thing, "/socket")
				b.send(s, "input")
				advance(time.Second + time.Millisecond)
				b.leave(b.t.Context())
				advance(200 * time.Millisecond) // the leadership transfer
				b.failover(s)
				wantErr(t, "redelivery", s.SendNumber(1, actor.Message{Kind: actor.Text}), nil)
				advance(time.Second)
				err := checkTicks(s, 40)
				if inputs := b.get("/inputs"); inputs != "1" {
					err = fmt.Errorf("%w: one message counted %s times", errVariant, inputs)
				}
				wantVariant(t, err, bug != nil)
			})
		})
	}
}

// The client sends nothing, so only the runtime can restart the loop.
func TestLoopRestartsWithoutAnEvent(t *testing.T) {
	for _, tt := range []struct {
		name, hook string
		do         func(b *testNode)
	}{
		{"reload", "reload", func(b *testNode) { b.reload() }},
		{"reload of one object", "reload", func(b *testNode) { host.StateOf(b.state()).Reload() }},
		{"cancelled handover", "move", func(b *testNode) {
			b.leave(b.t.Context())
			b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var d traceLog
			inBubble(t, gameOptions{trace: &d}.class(), func(b *testNode) {
				s := b.NewGateway().Dial(b.thing, "/socket")
				advance(time.Second + time.Millisecond)
				tt.do(b)
				advance(time.Second)
				d.want(t, tt.hook)
				wantErr(t, "ticks", checkTicks(s, 40), nil)
			})
		})
	}
}

// Requests that take 200 ms arrive every 50 ms, so the room is never idle.
func TestReloadLoopWithOverlappingHandlers(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name            string
		slowFrom, slow  time.Duration // one further request; the reload begins at 1 s
		reload, latency time.Duration // upper limits
		delayed         int           // upper limit of the requests that wait at a barrier
	}{
		{"only short handlers", 0, 0, 250 * ms, 450 * ms, 5},
		{"a handler that is known to be slow", 0, 3000 * ms, 2250 * ms, 450 * ms, 5},
		{"a handler that turns out to be slow", 900 * ms, 1000 * ms, 1250 * ms, 700 * ms, 15},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inBubble(t, gameOptions{}.class(), func(b *testNode) {
				s := b.NewGateway().Dial(b.thing, "/socket")
				var clients sync.WaitGroup
				call := func(at, yield time.Duration, latency *time.Duration) {
					clients.Go(func() {
						sleep(at)
						began := time.Now()
						b.get("/yield?" + yield.String())
						*latency = time.Since(began)
					})
				}
				latencies := make([]time.Duration, 120)
				for i := range latencies {
					call(time.Duration(i)*tickInterval+ms, 200*ms, &latencies[i])
				}
				call(tt.slowFrom, tt.slow, new(time.Duration))
				sleep(time.Second)
				if took := b.reload(); took > tt.reload {
					t.Errorf("Reload took %v, want at most %v", took, tt.reload)
				}
				clients.Wait()
				want(t, "inputs", b.get("/inputs"), "121")
				wantErr(t, "ticks", checkTicks(s, 120), nil)
				longest := slices.Max(latencies)
				delayed := len(slices.DeleteFunc(latencies, func(d time.Duration) bool { return d == 200*ms }))
				if longest > tt.latency || delayed > tt.delayed {
					t.Errorf("%d requests were delayed, to up to %v; want at most %d and %v", delayed, longest, tt.delayed, tt.latency)
				}
			})
		})
	}
}

// A reload must admit the calls that its handlers wait for, but not an endless series of other calls.
func TestReloadWithObjectCalls(t *testing.T) {
	for _, tt := range []struct{ name, caller, path string }{
		{"call cycles", "room", "/call?lobby/call?room/input"},
		{"overlapping calls", "lobby", "/call?room/yield?200ms"},
	} {
		for _, timeout := range []time.Duration{0, 30 * time.Second} {
			t.Run(fmt.Sprint(tt.name, ", timeout ", timeout), func(t *testing.T) {
				inBubble(t, gameOptions{}.class(), func(b *testNode) {
					room := b.Target("Thing", "room")
					b.NewGateway().Dial(room, "/socket")
					var clients sync.WaitGroup
					for i := range 60 {
						clients.Go(func() {
							sleep(time.Duration(i)*tickInterval + time.Millisecond)
							b.MustCall(b.Target("Thing", tt.caller), "GET", tt.path, "")
						})
					}
					sleep(time.Second)
					ctx, cancel := context.WithTimeout(b.t.Context(), timeout)
					defer cancel()
					began := time.Now()
					wantErr(t, "Reload", b.Host.Reload(ctx, "Thing", func(id actor.ID) bool { return id == room.ID }), nil)
					if took := time.Since(began); took > 500*time.Millisecond {
						t.Errorf("Reload took %v, want at most 500ms", took)
					}
					clients.Wait()
					want(t, "inputs", b.MustCall(room, "GET", "/inputs", ""), "60")
				})
			})
		}
	}
}

// One pass through the queue of 600 busy rooms takes longer than a barrier stays closed.
func TestReloadOfManyBusyLoops(t *testing.T) {
	inBubble(t, gameOptions{}.class(), func(b *testNode) {
		var clients sync.WaitGroup
		gateway := b.NewGateway()
		for _, room := range b.manyTargets(600) {
			gateway.Dial(room, "/socket")
			for i := range 7 {
				clients.Go(func() {
					sleep(time.Duration(i) * 200 * time.Millisecond)
					b.MustCall(room, "GET", "/yield?250ms", "")
				})
			}
		}
		sleep(time.Millisecond)
		if took := b.reload(); took > time.Second {
			t.Errorf("Reload took %v, want at most 1s", took)
		}
		clients.Wait()
	})
}

// A rollback restarts the loop that a broken deployment has stopped.
func TestLoopRestartsAfterFailedReload(t *testing.T) {
	var broken atomic.Bool
	class := gameOptions{}.class()
	construct := class.New
	class.New = func(ctx context.Context, s actor.State) (http.Handler, error) {
		if broken.Load() {
			return nil, errors.New("on purpose")
		}
		return construct(ctx, s)
	}
	inBubble(t, class, func(b *testNode) {
		s := b.NewGateway().Dial(b.thing, "/socket")
		for _, fails := range []bool{true, true, false} {
			advance(time.Second + time.Millisecond)
			broken.Store(fails)
			b.reload()
		}
		advance(time.Second)
		wantErr(t, "ticks", checkTicks(s, 40), nil)
	})
}

func TestLoopRestartsOnlyIfBlameless(t *testing.T) {
	for name, restarts := range map[string]bool{"interrupted": true, "reset": false} {
		t.Run(name, func(t *testing.T) {
			var d traceLog
			inBubble(t, gameOptions{trace: &d}.class(), func(b *testNode) {
				s := b.NewGateway().Dial(b.thing, "/socket")
				if restarts {
					host.StateOf(b.state()).Interrupt(errors.New("on purpose"))
				} else {
					host.StateOf(b.state()).Reset(errors.New("on purpose"))
				}
				advance(2 * time.Second)
				want(t, "the loop runs", len(s.Received()) > 0, restarts)
				d.want(t, "")
				if !restarts {
					b.reload()
					advance(time.Second)
					wantErr(t, "ticks after a reload", checkTicks(s, 20), nil)
				}
			})
		})
	}
}

func TestBeforeDeactivatesBetweenTicks(t *testing.T) {
	yields := func(ctx context.Context, s actor.State) error {
		return s.Yield(ctx, func() { sleep(30 * time.Millisecond) })
	}
	inBubble(t, gameOptions{inTick: yields}.class(), func(b *testNode) {
		s := b.NewGateway().Dial(b.thing, "/socket")
		advance(time.Second + 10*time.Millisecond)
		b.leave(b.t.Context())
		b.failover(s)
		advance(time.Second + 40*time.Millisecond)
		wantErr(t, "ticks", checkTicks(s, 40), nil)
	})
}

func TestHookOnEvictionAndShutdown(t *testing.T) {
	var d traceLog
	slow := func(ctx context.Context, s actor.State) error { return s.Yield(ctx, func() { sleep(time.Second) }) }
	inBubbleOf(t, gameOptions{trace: &d, afterSave: slow}.class(), host.Config{MaxActivations: 1}, func(b *testNode) {
		b.get("/input")
		advance(host.DefaultIdleTimeout + time.Millisecond)
		d.want(t, "idle")
		b.get("/input") // waits for the hook, and runs in the next activation
		advance(0)
		b.MustCall(b.Target("Thing", "b"), "GET", "/inputs", "") // needs the memory of the first object
		d.want(t, "idle")
		advance(2 * host.DefaultIdleTimeout)
		d.want(t, "idle")
		want(t, "activations", b.Host.Stats().Activations, 0)
		b.get("/input")
		b.Restart()
		d.want(t, "shutdown")
		want(t, "inputs", b.get("/inputs"), "3")
		b.Crash(nil)
		d.want(t, "")
	})
}

// A hook that fails cannot prevent a move or a reload, or stop the loop.
func TestFailingHook(t *testing.T) {
	for _, tt := range []struct {
		name  string
		hook  func(context.Context, actor.State) error
		took  time.Duration
		saves bool
	}{
		{"error", func(context.Context, actor.State) error { return errors.New("on purpose") }, 0, true},
		{"panic", func(context.Context, actor.State) error { panic("on purpose") }, 0, false},
		{"holds the gate", func(ctx context.Context, _ actor.State) error { <-ctx.Done(); return nil }, actor.DeactivateTimeout, false},
		{"yields", func(ctx context.Context, s actor.State) error {
			return s.Yield(ctx, func() { <-ctx.Done() })
		}, actor.DeactivateTimeout, true},
	} {
		for _, moves := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, move %t", tt.name, moves), func(t *testing.T) {
				inBubble(t, gameOptions{afterSave: tt.hook}.class(), func(b *testNode) {
					s := b.NewGateway().Dial(b.thing, "/socket")
					advance(time.Second + time.Millisecond)
					var took time.Duration
					if moves {
						took = b.leave(b.t.Context())
						advance(0)
						b.failover(s)
					} else {
						took = b.reload()
					}
					want(t, "time taken", took.Round(100*time.Millisecond), tt.took)
					want(t, "the writes have committed", b.stored("game") != "-", tt.saves)
					want(t, "the failure is logged", strings.Contains(b.Log.String(), "BeforeDeactivate failed"), true)
					advance(3 * time.Second)
					want(t, "the loop runs again", len(s.Received()) >= 40, true)
				})
			})
		}
	}
}

func TestBeforeDeactivatesAlthoughARequestNeverEnds(t *testing.T) {
	inBubble(t, gameOptions{}.class(), func(b *testNode) {
		b.get("/input")
		b.begin("/wait", "")
		ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Second)
		defer cancel()
		b.leave(ctx)
		want(t, "saved", b.stored("game"), `{"Ticks":0,"Inputs":1}`)
		b.Host.Disown(b.thing.ID)
	})
}

// Callers of an interrupted handler get an unknown outcome, so the log must name the object and the cause.
func TestInterruptedHandlersAreLogged(t *testing.T) {
	for reason, deactivate := range map[actor.DeactivationReason]func(context.Context, *testNode){
		actor.ReasonMove: func(ctx context.Context, b *testNode) {
			b.leave(ctx)
			b.Host.Disown(b.thing.ID)
		},
		actor.ReasonReload: func(ctx context.Context, b *testNode) {
			b.Host.Reload(ctx, "Thing", func(actor.ID) bool { return true })
		},
		actor.ReasonShutdown: func(ctx context.Context, b *testNode) { b.Host.Close(ctx) },
	} {
		for path, warnings := range map[string]int{"/yield?1s": 0, "/wait": 1} {
			t.Run(string(reason)+path, func(t *testing.T) {
				inBubble(t, gameOptions{}.class(), func(b *testNode) {
					b.begin(path, "")
					ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Second)
					defer cancel()
					deactivate(ctx, b)
					log := b.Log.String()
					want(t, "warnings", strings.Count(log, "handlers did not finish in time"), warnings)
					want(t, "warnings with the cause", strings.Count(log, b.thing.ID.String()+" reason="+string(reason)), warnings)
				})
			})
		}
	}
}

func TestCanceledHandoverLogsNoInterruption(t *testing.T) {
	inBubble(t, gameOptions{}.class(), func(b *testNode) {
		call := b.begin("/yield?3s", "")
		ctx, cancel := context.WithCancel(b.t.Context())
		time.AfterFunc(time.Second, cancel)
		b.leave(ctx)
		b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
		advance(3 * time.Second)
		b.wantErr(call, "the request", nil)
		want(t, "warnings", strings.Count(b.Log.String(), "handlers did not finish in time"), 0)
	})
}

func TestSlowReloadOfLoopIsLoggedOnce(t *testing.T) {
	for path, warnings := range map[string]int{"/yield?1s": 0, "/yield?8s": 1} {
		t.Run(path, func(t *testing.T) {
			inBubble(t, gameOptions{}.class(), func(b *testNode) {
				b.NewGateway().Dial(b.thing, "/socket")
				b.begin(path, "")
				b.reload()
				want(t, "warnings", strings.Count(b.Log.String(), "reload is waiting for slow handlers"), warnings)
			})
		})
	}
}

// An object that starts after the hooks of its shard have run must not tick on this node.
func TestObjectStartedDuringHandoverDoesNotTick(t *testing.T) {
	inBubble(t, gameOptions{}.class(), func(b *testNode) {
		s := b.NewGateway().Dial(b.thing, "/socket")
		b.Host.Disown(b.thing.ID)
		b.leave(b.t.Context())
		wantErr(t, "Attach", b.Host.Sockets().Attach(b.thing.ID, s.ID().Gateway(), []actor.SocketID{s.ID()}, 0), nil)
		advance(time.Second)
		want(t, "ticks", len(s.Received()), 0)
		b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
		advance(time.Second)
		wantErr(t, "ticks after Stay", checkTicks(s, 20), nil)
	})
}

func TestHandoverRunsAllHooksOfItsShard(t *testing.T) {
	var d traceLog
	inBubble(t, gameOptions{trace: &d}.class(), func(b *testNode) {
		var moving []record.Target
		for i := range 800 {
			target := b.Target("Thing", strconv.Itoa(i))
			b.MustCall(target, "GET", "/input", "")
			if b.Host.Shard(target.ID) == b.Host.Shard(b.thing.ID) {
				moving = append(moving, target)
			}
		}
		b.Committer.Hold()
		left := make(chan struct{})
		go func() { b.leave(b.t.Context()); close(left) }()
		advance(time.Second)
		want(t, "batches in flight", b.Committer.Pending(), 128)
		b.Committer.Release()
		<-left
		want(t, "hooks", strings.Count(d.take(), "move"), len(moving))
	})
}
