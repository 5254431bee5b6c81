package host_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

func TestFailureAfterAcceptIsSeenByTheClient(t *testing.T) {
	class := behavior{serve: routes{
		"/panic": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			if err := accept(s, w, r); err != nil {
				return err
			}
			panic("on purpose")
		},
		"/socket": accept,
		"/count": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			sockets, err := s.Sockets(r.Context(), "")
			fmt.Fprint(w, len(sockets))
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		_, call := g.StartDial(b.thing, "/panic", nil)
		b.wantFault(call, "the panicking request")
		b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return hosttest.Reject })
		_, call = g.StartDial(b.thing, "/socket", nil)
		b.wantErr(call, "a request whose accept is rejected", actor.ErrRejected)
		b.Committer.SetOutcome(nil)
		b.Committer.NextOwnership()
		want(t, "frames", len(g.Frames()), 0)
		want(t, "open sockets", b.get("/count"), "0")
	})
}

func TestSocketsEndWithTheirGateway(t *testing.T) {
	var d traceLog
	class := socketClass(&d, behavior{
		serve: routes{"/socket": accept, "/": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			sockets, err := s.Sockets(r.Context(), "")
			d.add("sockets=%d", len(sockets))
			return err
		}}.serve,
		closed: func(ctx context.Context, s actor.State, socket actor.Socket, info actor.CloseInfo) error {
			a, _ := socket.Attachment(ctx)
			d.add("closed-%s:%d:%t", a, info.Code, info.Clean)
			return nil
		},
	}).class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		for i := range 3 {
			g.Dial(b.thing, fmt.Sprintf("/socket?attachment=%d", i))
		}
		b.Restart()
		b.NewGateway()
		d.take()
		b.get("/")
		d.want(t, "start closed-0:1006:false closed-1:1006:false closed-2:1006:false sockets=0")
		advance(time.Hour)
		b.get("/")
		d.want(t, "start sockets=0")
	})
}

func TestFailedSocketEventIsNotRedelivered(t *testing.T) {
	var d traceLog
	failures := map[string]func(ctx context.Context, s actor.State){
		"panic": func(context.Context, actor.State) { panic("on purpose") },
		"abort": func(ctx context.Context, s actor.State) { s.Abort(ctx, actor.AbortOptions{}) },
		"hang":  func(context.Context, actor.State) { sleep(time.Minute) },
	}
	for name, broken := range failures {
		class := socketClass(&d, behavior{
			message: func(ctx context.Context, s actor.State, socket actor.Socket, text string) error {
				d.add("%s", text)
				if text == "bad" {
					_ = s.Storage().Put(ctx, "k", nil)
					_ = socket.SendText(ctx, "never")
					broken(ctx, s)
				}
				return socket.SendText(ctx, "re:"+text)
			},
			closed: func(ctx context.Context, s actor.State, _ actor.Socket, _ actor.CloseInfo) error {
				d.add("closed")
				broken(ctx, s)
				return nil
			},
		}).class()
		inBubble(t, class, func(b *testNode) {
			s := b.NewGateway().Dial(b.thing, "/socket")
			b.send(s, "bad")
			advance(2 * time.Minute)
			b.send(s, "good")
			d.want(t, "start bad start good")
			wantReceived(t, s, "re:good")
			want(t, name+": acknowledged", fmt.Sprint(s.Acked()), "[1 2]")
			want(t, name+": the write of the failed handler", b.stored("k"), "-")
			_, closed := s.Closed()
			want(t, name+": the socket was closed", closed, false)

			s.Close(actor.CloseInfo{Code: 1000}, nil)
			advance(2 * time.Minute)
			b.get("/")
			d.want(t, "closed start")
			if sockets, _ := b.Store().Sockets(b.thing.ID); len(sockets) != 0 {
				t.Errorf("%s: the Store still has the closed socket", name)
			}
		})
	}
}

func TestMessageWhoseBatchIsLostEndsItsSocket(t *testing.T) {
	codes := map[hosttest.CommitOutcome]int{hosttest.Reject: 1013, hosttest.UnknownDropped: 1011, hosttest.UnknownApplied: 1011}
	for outcome, code := range codes {
		var d traceLog
		class := socketClass(&d, behavior{message: func(ctx context.Context, s actor.State, socket actor.Socket, text string) error {
			if text == "write" {
				_ = s.Storage().Put(ctx, "k", nil)
			}
			return socket.SendText(ctx, "never")
		}}).class()
		inBubble(t, class, func(b *testNode) {
			g := b.NewGateway()
			writer, reader, idle := g.Dial(b.thing, "/socket"), g.Dial(b.thing, "/socket"), g.Dial(b.thing, "/socket")
			b.Committer.Hold()
			b.send(writer, "write")
			b.send(reader, "read") // it saw the lost write
			b.Committer.SetOutcome(loseBatch(1, outcome))
			b.Committer.Release()
			synctest.Wait()
			b.Committer.NextOwnership()
			for name, s := range map[string]*hosttest.Socket{"writer": writer, "reader": reader} {
				wantReceived(t, s, "")
				want(t, name+": acknowledged", fmt.Sprint(s.Acked()), "[]")
				info, ok := s.Closed()
				wanted := map[bool]int{true: code, false: 1013}[name == "writer"]
				want(t, fmt.Sprintf("outcome %d, %s: closed", outcome, name), fmt.Sprint(ok, info.Code), fmt.Sprint(true, wanted))
			}
			if _, closed := idle.Closed(); closed {
				t.Errorf("outcome %d: a socket without a lost message was closed", outcome)
			}
			b.get("/")
			// A close event is redelivered until it commits, and commits are rejected after the loss of ownership.
			if n := strings.Count(d.take(), "closed:"); n < 2 {
				t.Errorf("outcome %d: %d closes were delivered to the object, want 2 or more", outcome, n)
			}
			if sockets, _ := b.Store().Sockets(b.thing.ID); len(sockets) != 1 {
				t.Errorf("outcome %d: the Store has %d sockets, want 1", outcome, len(sockets))
			}
		})
	}
}

func TestLostFailureBatch(t *testing.T) {
	for outcome, code := range map[hosttest.CommitOutcome]int{hosttest.Reject: 1013, hosttest.UnknownDropped: 1011} {
		var d traceLog
		class := socketClass(&d, behavior{message: func(context.Context, actor.State, actor.Socket, string) error {
			panic("on purpose")
		}}).class()
		inBubble(t, class, func(b *testNode) {
			s := b.NewGateway().Dial(b.thing, "/socket")
			b.Committer.SetOutcome(loseBatch(1, outcome))
			b.send(s, "bad")
			b.Committer.NextOwnership()
			info, ok := s.Closed()
			want(t, fmt.Sprintf("outcome %d: closed", outcome), fmt.Sprint(ok, info.Code), fmt.Sprint(true, code))
			want(t, fmt.Sprintf("outcome %d: acknowledged", outcome), fmt.Sprint(s.Acked()), "[]")
			b.get("/")
			if sockets, _ := b.Store().Sockets(b.thing.ID); len(sockets) != 0 {
				t.Errorf("outcome %d: the Store has %d sockets, want none", outcome, len(sockets))
			}
		})
	}
}

func TestCloseWhoseBatchIsLost(t *testing.T) {
	for _, outcome := range []hosttest.CommitOutcome{hosttest.Reject, hosttest.UnknownDropped} {
		var d traceLog
		inBubble(t, socketClass(&d, behavior{}).class(), func(b *testNode) {
			s := b.NewGateway().Dial(b.thing, "/socket")
			b.Committer.SetOutcome(loseBatch(1, outcome))
			s.Close(actor.CloseInfo{Code: 1001, Reason: "away", Clean: true}, nil)
			synctest.Wait()
			b.Committer.NextOwnership()
			b.get("/")
			d.want(t, "start closed:1001:away:true start closed:1001:away:true")
			if sockets, _ := b.Store().Sockets(b.thing.ID); len(sockets) != 0 {
				t.Errorf("outcome %d: the Store has %d sockets, want none", outcome, len(sockets))
			}
		})
	}
}

func TestMessagesKeepTheirOrderOverAPanic(t *testing.T) {
	var d traceLog
	class := socketClass(&d, behavior{message: func(ctx context.Context, s actor.State, _ actor.Socket, text string) error {
		d.add("%s", text)
		if text == "bad" {
			_ = s.Outside(ctx, func(context.Context) error { sleep(time.Second); return nil })
			panic("on purpose")
		}
		return s.Storage().Put(ctx, "k", []byte(text))
	}}).class()
	inBubble(t, class, func(b *testNode) {
		g := b.NewGateway()
		one, two := g.Dial(b.thing, "/socket"), g.Dial(b.thing, "/socket")
		b.send(one, "bad")
		wanted := "start bad two start"
		b.send(two, "two")
		for i := range 50 {
			b.send(one, fmt.Sprint(i))
			wanted += fmt.Sprint(" ", i)
		}
		advance(time.Minute)
		d.want(t, wanted)
		want(t, "messages acknowledged", len(one.Acked()), 51)
	})
}

// listener accepts sockets and stores their close codes, but has no SocketMessage.
type listener struct{ state actor.State }

func (l listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := l.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		_ = value(l.state, w, r)
	}
}

func (l listener) SocketClose(ctx context.Context, _ actor.Socket, info actor.CloseInfo) error {
	return l.state.Storage().Put(ctx, "closed", []byte(strconv.Itoa(info.Code)))
}

func TestMessageWithoutAHandlerClosesTheSocket(t *testing.T) {
	inBubble(t, actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) { return listener{s}, nil }}, func(b *testNode) {
		gateway := b.NewGateway()
		socket := gateway.Dial(b.thing, "/")
		if err := socket.Send("hello"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		info, _ := socket.Closed()
		want(t, "the client's close code", info.Code, 1003)
		want(t, "the object's close code", b.get("/?key=closed"), "1003")
		answer := func(f record.Frame) bool { return f.Kind == record.FrameClose || f.Kind == record.FrameAck }
		frames := gateway.Frames()
		want(t, "the first answer", frames[slices.IndexFunc(frames, answer)].Kind, record.FrameClose)
	})
}

type deafListener struct{ listener }

func (deafListener) SocketMessage(context.Context, actor.Socket, string) error { return nil }

// Without ClassOf, the type of an object is known only when the constructor returns.
func TestWrongSignatureFailsTheActivation(t *testing.T) {
	class := actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) { return deafListener{listener{s}}, nil }}
	inBubble(t, class, func(b *testNode) {
		b.wantFault(b.begin("/?key=k", ""), "the first request")
		if log := b.Log.String(); !strings.Contains(log, "want SocketMessage(context.Context, actor.Socket, actor.Message) error") {
			t.Errorf("the log does not name the signature:\n%s", log)
		}
	})
}
