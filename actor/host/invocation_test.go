package host_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// deliverMessage queues a message through the API for gateways that can redeliver lost messages.
func (b *testNode) deliverMessage(socket *hosttest.Socket, number uint64) {
	b.t.Helper()
	arrival := record.InboundMessage{Object: b.thing.ID, Socket: socket.ID(), Number: number, Message: actor.Message{Kind: actor.Text}}
	if err := b.Host.Sockets().Take(b.t.Context(), arrival); err != nil {
		b.t.Fatal(err)
	}
	synctest.Wait()
}

// onMessage returns a class that accepts sockets at /socket.
func onMessage(handle func(ctx context.Context, s actor.State, socket actor.Socket) error) actor.Class {
	return socketClass(new(traceLog), behavior{message: func(ctx context.Context, s actor.State, socket actor.Socket, _ string) error {
		return handle(ctx, s, socket)
	}}).class()
}

// notifyOther starts a call and does not wait for it.
func notifyOther(ctx context.Context, s actor.State) error {
	_, err := s.NewObject("Thing").Start(ctx, httptest.NewRequest(http.MethodGet, "/", http.NoBody))
	return err
}

func TestMessageWithEffectIsNotRunAgain(t *testing.T) {
	for name, effect := range map[string]func(context.Context, actor.State) error{
		"write in a continuation": func(ctx context.Context, s actor.State) error {
			pending, err := host.StateOf(s).Pending(ctx)
			pending.Resume(func(ctx context.Context) { add(ctx, s, "n") })
			return err
		},
		"write in a task": func(ctx context.Context, s actor.State) error {
			return s.WaitUntil(ctx, func(ctx context.Context) { add(ctx, s, "n") })
		},
		"object call": notifyOther,
		"external call": func(ctx context.Context, s actor.State) error {
			return s.Outside(ctx, func(context.Context) error { return nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			var runs traceLog
			inBubble(t, onMessage(func(ctx context.Context, s actor.State, _ actor.Socket) error {
				runs.add("run")
				return effect(ctx, s)
			}), func(b *testNode) {
				socket := b.NewGateway().Dial(b.thing, "/socket")
				b.deliverMessage(socket, 1)
				b.Committer.NextOwnership()
				b.deliverMessage(socket, 1)
				runs.want(b.t, "run")
			})
		})
	}
}

func TestOutputsDoNotSplitBatch(t *testing.T) {
	for name, output := range map[string]func(context.Context, actor.State, http.ResponseWriter){
		"call": func(ctx context.Context, s actor.State, _ http.ResponseWriter) { notifyOther(ctx, s) },
		"callback": func(ctx context.Context, s actor.State, _ http.ResponseWriter) {
			s.Storage().AfterCommit(ctx, func(error) {})
		},
		"large response": func(_ context.Context, _ actor.State, w http.ResponseWriter) {
			w.Write(make([]byte, 60<<10))
			w.Write(make([]byte, 60<<10))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, behavior{serve: routes{"/transfer": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
				add(r.Context(), s, "debit")
				output(r.Context(), s, w)
				s.Abort(r.Context(), actor.AbortOptions{})
				return nil
			}}.serve}.class(), func(b *testNode) {
				b.begin("/transfer", "")
				want(b.t, "debit", b.stored("debit"), b.stored("credit"))
			})
		})
	}
}

func TestExternalCallWaitsForCommit(t *testing.T) {
	var calls traceLog
	inBubble(t, behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		add(r.Context(), s, "n")
		s.Outside(r.Context(), func(context.Context) error { calls.add("call"); return nil })
	}}.class(), func(b *testNode) {
		b.Committer.Hold()
		b.begin("/", "")
		calls.want(b.t, "")
		b.Committer.Release()
		calls.want(b.t, "call")
	})
}

func TestFramesAfterFirstEffectAreRetained(t *testing.T) {
	class := onMessage(func(ctx context.Context, s actor.State, socket actor.Socket) error {
		frame := actor.Message{Kind: actor.Text, Data: []byte("x")}
		_, err := add(ctx, s, "n")
		return errors.Join(err, notifyOther(ctx, s), socket.Send(ctx, frame), s.Storage().Sync(ctx), socket.Send(ctx, frame))
	})
	inBubbleOf(t, class, host.Config{Network: new(hosttest.Network)}, func(b *testNode) {
		g := b.NewGateway()
		b.Host.Sockets().AddGateway(g.ID(), attachingGateway{g})
		b.deliverMessage(g.Dial(b.thing, "/socket"), 1)
		retained := 0
		for _, frame := range g.Frames() {
			if frame.Kind == record.FrameMessage && frame.Number > 0 {
				retained++
			}
		}
		want(b.t, "retained frames", retained, 2)
	})
}

func TestHandoverWaitsForMessageHandlers(t *testing.T) {
	for _, duration := range []time.Duration{100 * time.Millisecond, 1500 * time.Millisecond} {
		inBubble(t, onMessage(func(ctx context.Context, s actor.State, _ actor.Socket) error {
			add(ctx, s, "started")
			s.Outside(ctx, func(context.Context) error { sleep(duration); return nil })
			_, err := add(ctx, s, "finished")
			return err
		}), func(b *testNode) {
			socket := b.NewGateway().Dial(b.thing, "/socket")
			for number := range uint64(20) {
				b.deliverMessage(socket, number+1)
			}
			ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Second)
			defer cancel()
			b.leave(ctx)
			synctest.Wait()
			want(b.t, "started/finished at the handover", b.stored("started")+"/"+b.stored("finished"), "1/1")
			b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
			advance(time.Minute)
			want(b.t, "finished after the handover was canceled", b.stored("finished"), "20")
		})
	}
}

func TestAbortedResponseKeepsActivation(t *testing.T) {
	var log traceLog
	inBubble(t, socketClass(&log, behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		add(r.Context(), s, "n")
		panic(http.ErrAbortHandler)
	}}).class(), func(b *testNode) {
		b.wantFault(b.beginKeyed("k", http.MethodPost, "/", ""), "aborted request")
		b.wantErr(b.beginKeyed("k", http.MethodPost, "/", ""), "retry", actor.ErrPartiallyApplied)
		want(b.t, "n", b.stored("n"), "1")
		log.want(b.t, "start")
	})
}

func TestUnavailableReleasesKeyOnlyWithoutEffects(t *testing.T) {
	for path, wantRuns := range map[string]string{"/": "run run", "/yield": "run run", "/write": "run"} {
		var runs traceLog
		inBubble(t, behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
			runs.add("run")
			if path == "/write" {
				add(r.Context(), s, "n")
			}
			if path != "/" {
				s.Storage().Sync(r.Context())
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		}}.class(), func(b *testNode) {
			b.beginKeyed("k", http.MethodPost, path, "")
			b.beginKeyed("k", http.MethodPost, path, "")
			runs.want(b.t, wantRuns)
		})
	}
}
