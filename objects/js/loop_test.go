package js

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// An interval keeps its phase when a run is late, and does not make up for the runs that it missed.
func TestIntervalDoesNotDrift(t *testing.T) {
	withRoom(t, `times = [];
		run() { const start = Date.now(); setInterval(() => this.times.push(Date.now() - start), 50) }
		block() { return this.ctx.blockConcurrencyWhile(() => scheduler.wait(170)) }
		report() { return this.times.join(" ") }`, func(n *roomNode) {
		n.expect("a", "/run", "")
		time.Sleep(60 * time.Millisecond)
		n.expect("a", "/block", "")
		time.Sleep(80 * time.Millisecond)
		n.expect("a", "/report", "50 230 250 300")
	})
}

// loopMembers is a room that counts ticks in memory. Each test adds a method start.
const loopMembers = `n = this.storage.kv.get("n") ?? 0;
	started = this.ctx.getWebSockets().length > 0 && this.start();
	tick() { this.n++; for (const ws of this.ctx.getWebSockets()) ws.send(String(this.n)) }
	async beforeDeactivate(reason) { await scheduler.wait(60); await this.storage.put({ n: this.n, reason }) }
	reason() { return this.storage.get("reason") }
	`

func TestLoopSurvivesPlannedOperations(t *testing.T) {
	loops := map[string]string{
		"setInterval":    `start() { setInterval(() => this.tick(), 50) }`,
		"setTimeout":     `start() { setTimeout(() => { this.tick(); this.start() }, 50) }`,
		"scheduler.wait": `start() { (async () => { for (;;) { await scheduler.wait(50); this.tick() } })() }`,
	}
	operations := map[string]func(n *roomNode, socket actor.SocketID) error{
		"reload": func(n *roomNode, _ actor.SocketID) error {
			return n.Host.Reload(n.t.Context(), "Room", func(actor.ID) bool { return true })
		},
		"move": func(n *roomNode, socket actor.SocketID) error {
			for shard := range uint32(4) {
				n.Host.Shards().Leave(n.t.Context(), shard)
			}
			time.Sleep(100 * time.Millisecond)
			n.failover()
			return n.Host.Sockets().Attach(n.Target("Room", "a").ID, socket.Gateway(), []actor.SocketID{socket}, 0)
		},
	}
	for loop, start := range loops {
		for reason, operate := range operations {
			t.Run(loop+" "+reason, func(t *testing.T) {
				withRoom(t, loopMembers+start, func(n *roomNode) {
					socket := n.dial()
					n.expect("a", "/start", "")
					time.Sleep(1010 * time.Millisecond)
					began := time.Now()
					if err := operate(n, socket.ID()); err != nil || time.Since(began) > 200*time.Millisecond {
						t.Errorf("%s = %v after %v", reason, err, time.Since(began))
					}
					time.Sleep(1010 * time.Millisecond)
					synctest.Wait()
					ticks := socket.Received()
					for i, tick := range ticks {
						if tick != strconv.Itoa(i+1) {
							t.Fatalf("message %d is tick %s", i+1, tick)
						}
					}
					if len(ticks) != 40 {
						t.Errorf("%d ticks, want 40", len(ticks))
					}
					n.expect("a", "/reason", reason)
				})
			})
		}
	}
}

func TestHookWaitsForSleepingTick(t *testing.T) {
	members := `begun = 0; done = 0;
		start() { setInterval(async () => { this.begun++; await scheduler.wait(80); await scheduler.wait(80); this.done++ }, 200) }
		beforeDeactivate() { this.storage.put("saved", this.begun + " " + this.done) }
		saved() { return this.storage.get("saved") }`
	operations := map[string]func(n *roomNode) error{
		"reload": func(n *roomNode) error {
			return n.Host.Reload(n.t.Context(), "Room", func(actor.ID) bool { return true })
		},
		"move": func(n *roomNode) error {
			for shard := range uint32(4) {
				n.Host.Shards().Leave(n.t.Context(), shard)
			}
			n.Committer.Flush()
			n.failover()
			return nil
		},
	}
	for name, operate := range operations {
		t.Run(name, func(t *testing.T) {
			withRoom(t, members, func(n *roomNode) {
				n.expect("a", "/start", "")
				time.Sleep(1010 * time.Millisecond)
				if err := operate(n); err != nil {
					t.Fatal(err)
				}
				n.expect("a", "/saved", "5 5")
			})
		})
	}
}

func TestReloadReplacesLoopThatAwaitsCalls(t *testing.T) {
	start := `start() { (async () => { for (;;) { this.tick(); await this.other.reason(); await scheduler.wait(50) } })() }`
	withRoom(t, strings.Replace(loopMembers, "beforeDeactivate", "unused", 1)+start, func(n *roomNode) {
		socket := n.dial()
		n.expect("a", "/start", "")
		time.Sleep(1010 * time.Millisecond)
		ctx, cancel := context.WithTimeout(n.t.Context(), 30*time.Second)
		defer cancel()
		began := time.Now()
		if err := n.Host.Reload(ctx, "Room", func(actor.ID) bool { return true }); err != nil || time.Since(began) > time.Second {
			t.Errorf("Reload = %v after %v", err, time.Since(began))
		}
		synctest.Wait()
		before := len(socket.Received())
		time.Sleep(time.Second)
		synctest.Wait()
		if ticks := len(socket.Received()) - before; ticks < 19 {
			t.Errorf("%d ticks in the second after the reload, want 20", ticks)
		}
	})
}

// Work that the ticks keep starting must neither hold up a reload nor freeze the room for long.
func TestReloadLimitsWorkOfTicks(t *testing.T) {
	for name, work := range map[string]string{
		"call in a later turn": `setTimeout(() => this.other.slow(120))`,
		"calls after a sleep":  `await scheduler.wait(5); await this.other.slow(100); await this.other.slow(100)`,
		"timeout of a call":    `AbortSignal.timeout(5000)`,
		"slow call":            `if (this.n === 1) await this.other.slow(8000)`,
		"slow waitUntil":       `this.ctx.waitUntil(scheduler.wait(8000))`,
	} {
		for _, hook := range []string{"beforeDeactivate", "noHook"} {
			t.Run(name+" "+hook, func(t *testing.T) {
				members := strings.Replace(loopMembers, "beforeDeactivate", hook, 1) + `slow(ms) { return scheduler.wait(ms) }
					start() { setInterval(async () => { this.tick(); ` + work + ` }, 50) }`
				withRoom(t, members, func(n *roomNode) {
					socket := n.dial()
					n.expect("a", "/start", "")
					time.Sleep(1010 * time.Millisecond)
					ctx, cancel := context.WithTimeout(n.t.Context(), 30*time.Second)
					defer cancel()
					began := time.Now()
					err := n.Host.Reload(ctx, "Room", func(id actor.ID) bool { return id == n.Target("Room", "a").ID })
					if err != nil || time.Since(began) > 500*time.Millisecond {
						t.Errorf("Reload = %v after %v", err, time.Since(began))
					}
					time.Sleep(1010 * time.Millisecond)
					synctest.Wait()
					if ticks := len(socket.Received()); ticks != 40 {
						t.Errorf("%d ticks, want 20 of each version", ticks)
					}
				})
			})
		}
	}
}

func TestCloseDoesNotWaitForCallsOfNewTicks(t *testing.T) {
	withRoom(t, `slow() { return scheduler.wait(120) }
		start() { setInterval(() => this.other.slow().catch(() => {}), 50) }`, func(n *roomNode) {
		n.expect("a", "/start", "")
		time.Sleep(1010 * time.Millisecond)
		ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
		defer cancel()
		if err := n.Host.Close(ctx); err != nil {
			t.Error(err)
		}
	})
}

// A room without a hook saves in a timer. The reload waits for one that is due soon, whoever has set it.
func TestReloadWaitsForSaveOfRoom(t *testing.T) {
	for name, start := range map[string]string{
		"by a tick":      `setInterval(() => { if (++this.n === 1) setTimeout(() => this.increment(), 300) }, 50)`,
		"by a last tick": `const id = setInterval(() => { clearInterval(id); setTimeout(() => this.increment(), 300) }, 50)`,
		"by a request":   `setInterval(() => {}, 50); setTimeout(() => this.increment(), 300)`,
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `n = 0; start() { `+start+` }`, func(n *roomNode) {
				n.dial()
				n.expect("a", "/start", "")
				time.Sleep(60 * time.Millisecond)
				if err := n.Host.Reload(n.t.Context(), "Room", func(actor.ID) bool { return true }); err != nil {
					t.Error(err)
				}
				n.expect("a", "/dump", "n=1")
			})
		})
	}
}

// A timeout cannot be cleared, so it outlives its operation. A reload waits only for the operation.
func TestReloadDoesNotWaitForAbortTimeout(t *testing.T) {
	const expired = `await new Promise((resolve) => AbortSignal.timeout(2000).addEventListener("abort", resolve))`
	for _, tt := range []struct {
		name, handler string
		want          time.Duration
	}{
		{"finished fetch", `await fetch("http://a/", { signal: AbortSignal.timeout(5000) }); this.increment()`, 0},
		{"handler that awaits the signal", expired + `; this.increment()`, 2 * time.Second},
		{"task that awaits the signal", `this.ctx.waitUntil((async () => { ` + expired + `; this.increment() })())`, 2 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withRoom(t, `async run() { setInterval(() => {}, 50); `+tt.handler+` }`, func(n *roomNode) {
				n.dial()
				call := n.start("a", "/run")
				began := time.Now()
				err := n.Host.Reload(n.t.Context(), "Room", func(actor.ID) bool { return true })
				if took := time.Since(began).Round(time.Second); err != nil || took != tt.want {
					t.Errorf("Reload = %v after %v, want nil after %v", err, took, tt.want)
				}
				if _, _, err := call.Wait(); err != nil {
					t.Error(err)
				}
				n.expect("a", "/dump", "n=1")
			})
		})
	}
}

func TestBeforeDeactivatesOnEvictionAndIsNotAnRPCMethod(t *testing.T) {
	withRoom(t, `beforeDeactivate(reason) { this.increment(reason) }
		remote() { return this.other.beforeDeactivate("rpc").catch((error) => error.message) }`, func(n *roomNode) {
		n.expect("a", "/remote", "'beforeDeactivate' is a reserved method and cannot be called over RPC.")
		time.Sleep(2 * time.Hour)
		n.expect("a", "/dump", "idle=1")
	})
}

// No caller receives these exceptions, so the history is the only place that has their source position.
func TestCallbackErrorsAreRecorded(t *testing.T) {
	for name, start := range map[string]string{
		"setTimeout":     `setTimeout(fail)`,
		"setInterval":    `const id = setInterval(() => { clearInterval(id); fail() }, 50)`,
		"queueMicrotask": `queueMicrotask(fail)`,
		"listener":       `const target = new EventTarget(); target.addEventListener("x", fail); target.dispatchEvent(new Event("x"))`,
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `start() { function fail() { throw new RangeError("on purpose") }; `+start+` }`, func(n *roomNode) {
				n.expect("a", "/start", "")
				time.Sleep(time.Second)
				got := n.script.runtime.Failures(n.script.bundle.Script)
				if len(got) != 1 || got[0].Message != "RangeError: on purpose" || got[0].Class != "Room" || !strings.Contains(got[0].Stack, "at fail") {
					t.Errorf("failures = %+v, want the RangeError of the room with its stack", got)
				}
			})
		})
	}
}

// A room whose clients only watch has no handlers that would reset its usage.
func TestIntervalDoesNotUseUpTheLimitsOfAHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{Fetch: slowServer{}}, classWithFetch(`
			if (path === "/start") this.loop = setInterval(() => fetch("http://a.test/").catch((e) => this.error ??= e.message), 60_000);
			else clearInterval(this.loop);
			return new Response(this.error ?? (this.loop ? "ok" : "evicted"))`))
		expectResponse(t, o, "/start", "ok")
		time.Sleep((maxFetches + 10) * time.Minute)
		expectResponse(t, o, "/stop", "ok")
	})
}
