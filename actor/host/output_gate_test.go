package host_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

func TestOutputsWaitForEarlierWrites(t *testing.T) {
	var d traceLog
	class := behavior{
		serve: routes{
			"/called": func(actor.State, http.ResponseWriter, *http.Request) error { d.add("called"); return nil },
			"/respond": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
				defer fmt.Fprint(w, "ok")
				return s.Storage().Put(r.Context(), "k", nil)
			},
			"/stream": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
				if err := s.Storage().Put(r.Context(), "k", nil); err != nil {
					return err
				}
				fmt.Fprint(w, "head")
				if err := http.NewResponseController(w).Flush(); err != nil {
					return err
				}
				if err := s.Storage().Put(r.Context(), "k2", nil); err != nil {
					return err
				}
				fmt.Fprint(w, "-tail")
				return nil
			},
			"/socket": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
				socket, err := s.AcceptSocket(w, r, actor.SocketOptions{})
				if err != nil {
					return err
				}
				return socket.SendText(r.Context(), "hello")
			},
			"/call": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				if err := s.Storage().Put(r.Context(), "k", nil); err != nil {
					return err
				}
				stub := s.Object("Thing", "other")
				inner, _ := http.NewRequest(http.MethodGet, "/called", http.NoBody)
				_, err := stub.Do(r.Context(), inner)
				return err
			},
			"/alarm": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				return s.Storage().SetAlarm(r.Context(), time.Now().Add(time.Second))
			},
			"/has-alarm": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
				_, ok, err := s.Storage().Alarm(r.Context())
				fmt.Fprint(w, ok)
				return err
			},
		}.serve,
		alarm: func(ctx context.Context, s actor.State, info actor.AlarmInfo) error {
			d.add("alarm-%d", info.RetryCount)
			return s.Storage().Put(ctx, "alarm", nil)
		},
		message: func(ctx context.Context, s actor.State, socket actor.Socket, text string) error {
			if err := s.Storage().Put(ctx, "k", nil); err != nil {
				return err
			}
			if err := s.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte("to all")}, actor.BroadcastOptions{}); err != nil {
				return err
			}
			if text == "close" {
				return socket.Close(ctx, 4000, "bye")
			}
			return socket.SendText(ctx, text)
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		call := b.begin("/respond", "")
		if call.Done() {
			t.Error("the response was sent before the write was committed")
		}
		b.Committer.Step(1)
		b.wantBody(call, "the response", "ok")

		call = b.begin("/stream", "")
		if status, body := call.Received(); status != 0 {
			t.Errorf("seen before the first write was committed: %d %q", status, body)
		}
		b.Committer.Step(1)
		synctest.Wait()
		if status, body := call.Received(); status != 200 || body != "head" {
			t.Errorf("seen after the first write was committed: %d %q, want 200 head", status, body)
		}
		b.Committer.Step(1)
		b.wantBody(call, "the whole response", "head-tail")

		g := b.NewGateway()
		socket, call := g.StartDial(b.thing, "/socket", nil)
		synctest.Wait()
		if call.Done() || len(g.Frames()) != 0 {
			t.Errorf("before the accept was committed: over %t, frames %v", call.Done(), g.Frames())
		}
		b.Committer.Step(1)
		synctest.Wait()
		if got := strings.Join(socket.Received(), " "); got != "hello" {
			t.Errorf("received %q, want hello", got)
		}
		for _, text := range []string{"one", "close"} {
			before := len(g.Frames())
			if err := socket.Send(text); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if n := len(g.Frames()) - before; n != 0 {
				t.Errorf("%d frames before the write of %q was committed: %+v", n, text, g.Frames()[before:])
			}
			b.Committer.Step(1)
			synctest.Wait()
			if n := len(g.Frames()) - before; n != 3 {
				t.Errorf("%d frames after the write of %q was committed, want 3: %+v", n, text, g.Frames()[before:])
			}
		}
		if info, ok := socket.Closed(); !ok || info.Code != 4000 {
			t.Errorf("closed %+v, %t, want 4000", info, ok)
		}

		d.take()
		call = b.begin("/call", "")
		d.want(t, "")
		b.Committer.Step(1)
		b.wantBody(call, "the call", "")
		d.want(t, "called")

		call = b.begin("/alarm", "")
		b.Committer.Step(1)
		b.wantBody(call, "setting the alarm", "")
		advance(10 * time.Second)
		d.want(t, "alarm-0")
		// The alarm handler has finished, but the alarm's deletion has not committed. The object sees no
		// alarm. A response that reveals this must wait, because a crash would run the alarm again.
		call = b.begin("/has-alarm", "")
		if call.Done() {
			t.Error("a response was sent that shows an end which is not durable")
		}
		b.Crash(nil)
		d.want(t, "alarm-0")
		b.wantBody(b.begin("/has-alarm", ""), "an alarm after its run was committed", "false")
	})
}

func TestOutputWaitsForNoLaterWrite(t *testing.T) {
	class := behavior{serve: routes{
		"/": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			return s.Storage().Put(r.Context(), "k", []byte(r.URL.Query().Get("v")))
		},
		"/stream": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			if err := s.Storage().Put(r.Context(), "a", nil); err != nil {
				return err
			}
			fmt.Fprint(w, "a")
			if err := http.NewResponseController(w).Flush(); err != nil {
				return err
			}
			return s.Storage().Put(r.Context(), "b", nil)
		},
		"/call": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			if err := s.Storage().Put(r.Context(), "a", nil); err != nil {
				return err
			}
			stub := s.Object("Thing", "other")
			inner, _ := http.NewRequest(http.MethodGet, "/read", http.NoBody)
			call, err := stub.Start(r.Context(), inner)
			if err != nil {
				return err
			}
			if err := s.Storage().Put(r.Context(), "b", nil); err != nil {
				return err
			}
			if _, err = call.Response(r.Context()); err == nil {
				fmt.Fprint(w, "answered")
			}
			return err
		},
		"/read": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, err := fmt.Fprint(w, "read")
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		first, second := b.begin("/?v=1", ""), b.begin("/?v=2", "")
		b.Committer.Step(1)
		b.wantBody(first, "the response that waits for the first write", "")
		if second.Done() {
			t.Error("the response of the second write left with the first")
		}
		b.Committer.Step(1)
		b.wantBody(second, "the second response", "")

		call := b.begin("/stream", "")
		b.Committer.Step(1)
		synctest.Wait()
		if status, body := call.Received(); status != 200 || body != "a" {
			t.Errorf("seen with a committed and b not: %d %q, want 200 a", status, body)
		}
		b.Committer.Step(1)
		b.wantBody(call, "the stream", "a")

		// Starting a call is not a yield point, so a and b are one batch.
		call = b.begin("/call", "")
		synctest.Wait()
		if n := b.Committer.Pending(); n != 1 {
			t.Fatalf("%d batches wait, want 1", n)
		}
		if call.Done() {
			t.Error("the response was sent before b was committed")
		}
		b.Committer.Step(1)
		b.wantBody(call, "the call", "answered")
	})
}

func TestReadThatSawAnUncommittedWriteWaitsForIt(t *testing.T) {
	class := behavior{serve: routes{"/put": put, "/value": value}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.Hold()
		write := b.begin("/put?key=k", "v")
		read, other := b.begin("/value?key=k", ""), b.begin("/value?key=other", "")
		if read.Done() || other.Done() {
			t.Error("a read completed before the write that it followed")
		}
		b.Committer.Release()
		b.wantBody(write, "the write", "")
		b.wantBody(read, "the read", "v")
		b.wantBody(other, "the read of another key", "-")
	})
}

func TestSyncWaitsForEarlierWritesOnly(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/sync": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			if err := s.Storage().Put(r.Context(), "a", nil); err != nil {
				return err
			}
			err := s.Storage().Sync(r.Context())
			d.add("synced:%v", err)
			return err
		},
		"/put": put,
		"/read": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().Sync(r.Context())
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/read") // with nothing to wait for
		b.Committer.Hold()
		syncing := b.begin("/sync", "")
		later := b.begin("/put?key=b", "v")
		d.want(t, "")
		b.Committer.Step(1)
		d.want(t, "synced:<nil>")
		if later.Done() {
			t.Error("the later write completed before it was committed")
		}
		b.Committer.Release()
		b.wantBody(syncing, "the call that syncs", "")
		b.wantBody(later, "the later write", "")
	})
}

func TestOutputsRequireOwnershipProof(t *testing.T) {
	class := behavior{
		serve: routes{
			"/put": put, "/value": value,
			"/socket": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
				_, err := s.AcceptSocket(w, r, actor.SocketOptions{})
				return err
			},
		}.serve,
		message: func(ctx context.Context, _ actor.State, socket actor.Socket, text string) error {
			return socket.SendText(ctx, text)
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantBody(b.begin("/put?key=k", "v"), "the write", "")
		s := b.NewGateway().Dial(b.thing, "/socket")
		b.Committer.FailProofs(actor.ErrNotOwner)
		b.wantErr(b.begin("/value?key=k", ""), "a read without proof", actor.ErrNotOwner)
		b.wantErr(b.begin("/value?key=none", ""), "a read of nothing without proof", actor.ErrNotOwner)
		if err := s.Send("x"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if got := s.Received(); len(got) != 0 {
			t.Errorf("received %q without proof", got)
		}
		b.wantBody(b.begin("/put?key=k", "w"), "a write, which is its own proof,", "")
		b.Committer.FailProofs(nil)
		b.wantBody(b.begin("/value?key=k", ""), "the read with proof", "w")
	})
}

// An output queued after writes that were rolled back must not wait for their batch.

func TestOutputAfterRollback(t *testing.T) {
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/socket" {
			_ = accept(s, w, r)
			return
		}
		_ = s.Storage().Transaction(r.Context(), func(ctx context.Context, tx actor.Transaction) error {
			defer tx.Rollback()
			if err := tx.Put(ctx, "k", nil); err != nil {
				return err
			}
			return s.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte("anyway")}, actor.BroadcastOptions{})
		})
	}}.class()
	inBubble(t, class, func(b *testNode) {
		socket := b.NewGateway().Dial(b.thing, "/socket")
		b.wantBody(b.begin("/", ""), "the call", "")
		wantReceived(t, socket, "anyway")
	})
}

// A single large Write is sent whole, with its length. If it were split, ownership could be lost
// between the chunks.
func TestLargeWriteIsNotSplit(t *testing.T) {
	const size = 1 << 20
	class := behavior{serve: routes{"/": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
		if err := s.Storage().Put(r.Context(), "k", nil); err != nil {
			return err
		}
		_, err := w.Write(make([]byte, size))
		return err
	}}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.Committer.HoldProofs() // the commit proves ownership for the first chunk only, so a second chunk would block
		call := b.begin("/", "")
		synctest.Wait()
		want(t, "the call has ended", call.Done(), true)
		b.Committer.ReleaseProofs()
		resp, body, err := call.Wait()
		if err != nil || len(body) != size || resp.Header.Get("Content-Length") != fmt.Sprint(size) {
			t.Errorf("response = %d bytes of %d, %v, header %v, want all of them with their length", len(body), size, err, resp.Header)
		}
	})
}

// Reads wait for a slow ownership proof, which covers only the outputs queued before it began.
func TestLateProof(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "released before the proof": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			inBubble(t, handler(func(actor.State, http.ResponseWriter, *http.Request) {}), func(b *testNode) {
				if broken {
					b.Host.InjectBug(fault.NoOwnershipProof)
				}
				wantVariant(t, checkLateProof(b), broken)
			})
		})
	}
}

func checkLateProof(b *testNode) error {
	b.Committer.HoldProofs()
	defer b.Committer.ReleaseProofs()
	var calls []*hosttest.Call
	over := func() (n int) {
		synctest.Wait()
		for _, c := range calls {
			if c.Done() {
				n++
			}
		}
		return n
	}
	for range 3 {
		calls = append(calls, b.begin("/", ""))
	}
	for step, wanted := range []struct{ proofs, over int }{{1, 1}, {1, 3}, {1, 4}, {0, 4}} {
		if step == 1 {
			calls = append(calls, b.begin("/", "")) // the second proof is already in flight
		}
		if n, proofs := over(), b.Committer.StepProofs(); proofs != wanted.proofs || over() != wanted.over {
			return fmt.Errorf("%w: step %d: %d proofs, and %d calls over after %d, want %v", errVariant, step, proofs, over(), n, wanted)
		}
	}
	return nil
}

func TestLateProofKeepsTheOrder(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "the first one goes last": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			class := behavior{
				serve: routes{"/socket": accept}.serve,
				message: func(ctx context.Context, _ actor.State, socket actor.Socket, _ string) error {
					for i := range 5 {
						if err := socket.SendText(ctx, fmt.Sprint(i)); err != nil {
							return err
						}
					}
					return nil
				},
			}.class()
			inBubble(t, class, func(b *testNode) {
				if broken {
					b.Host.InjectBug(fault.ReorderOutputs)
				}
				socket := b.NewGateway().Dial(b.thing, "/socket")
				b.Committer.HoldProofs()
				b.send(socket, "go")
				synctest.Wait()
				for b.Committer.StepProofs() > 0 {
					synctest.Wait()
				}
				var err error
				if got := fmt.Sprint(socket.Received()); got != "[0 1 2 3 4]" {
					err = fmt.Errorf("%w: frames %s", errVariant, got)
				}
				wantVariant(t, err, broken)
			})
		})
	}
}

// A failed proof ends the activation. Running requests have an unknown outcome if they had effects,
// and are rejected otherwise. Queued requests move to the next activation.
func TestLateRejectionOfAProof(t *testing.T) {
	outside := newLatch()
	class := behavior{serve: routes{
		"/read": func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
		"/effect": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return outside.outside(r.Context(), s)
		},
		"/write": put,
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		effect := b.begin("/effect", "")
		b.Committer.HoldProofs()
		read := b.begin("/read", "")
		outside.open()
		synctest.Wait()
		wrote := b.begin("/write?key=k", "v") // needs no ownership proof, but is queued behind the read
		want(t, "calls that are over before the proof", read.Done() || effect.Done() || wrote.Done(), false)
		b.Committer.FailProofs(actor.ErrNotOwner)
		b.Committer.ReleaseProofs()
		b.wantErr(read, "the read", actor.ErrNotOwner)
		b.wantErr(effect, "the call that was outside", actor.ErrOutcomeUnknown)
		b.wantErr(wrote, "the write that was committed behind it", actor.ErrOutcomeUnknown)
		b.Committer.FailProofs(nil)
		b.get("/read")
		want(t, "the write", b.stored("k"), "v")
	})
}

// If an ownership proof arrives after the activation has ended, the waiting outputs are still sent.
// They are dropped only if the activation was fenced.
func TestProofAfterTheEnd(t *testing.T) {
	class := behavior{serve: routes{
		"/read":  func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
	}.serve}.class()
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprintf("lost %t", lost), func(t *testing.T) {
			inBubble(t, class, func(b *testNode) {
				b.get("/read")
				b.Committer.HoldProofs()
				read := b.begin("/read", "")
				if lost {
					b.Committer.NextOwnership()
					for shard := range uint32(4) {
						b.Host.Shards().SetOwnership(shard, 2)
					}
					b.wantErr(read, "a read of an ownership that has ended", actor.ErrNotOwner)
				} else {
					b.wantFault(b.begin("/panic", ""), "the panicking call")
					want(t, "the read has ended", read.Done(), false)
				}
				next := b.begin("/read", "")
				advance(time.Second)
				want(t, "the next read has ended before its proof", next.Done(), false)
				b.Committer.ReleaseProofs()
				if !lost {
					b.wantBody(read, "the read", "")
				}
				b.wantBody(next, "the next read", "")
			})
		})
	}
}
