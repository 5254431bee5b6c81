package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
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
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	sessionKey  = "0123456789abcdef0123456789abcdef"
	sessionPath = "/join?user=ada&" + actor.SessionParameter + "=" + sessionKey
)

// chatRoom is a class that stores each message and broadcasts it. Its sockets have tags and
// attachments.
type chatRoom struct {
	hold chan struct{} // /say?held waits for it

	mu      sync.Mutex
	queries []string // of upgrade requests
	ends    []string // close codes received
	texts   []string // messages, with the ID of their socket
}

func (h *chatRoom) class() actor.Class {
	return behavior{
		serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
			var err error
			switch r.URL.Path {
			case "/flood": // exceeds the retained frame limit in one batch
				for range 90 {
					err = errors.Join(
						err, s.Storage().Put(r.Context(), "last", nil),
						s.Broadcast(r.Context(), actor.Message{Kind: actor.Text, Data: make([]byte, 100<<10)}, actor.BroadcastOptions{}),
					)
				}
			case "/say":
				if err = s.Storage().Put(r.Context(), "last", []byte(r.URL.RawQuery)); err == nil {
					err = s.Broadcast(r.Context(), actor.Message{Kind: actor.Text, Data: []byte(r.URL.RawQuery)}, actor.BroadcastOptions{})
				}
				if r.URL.RawQuery == "held" {
					<-h.hold
				}
			case "/tell":
				all, _ := s.Sockets(r.Context(), "ada")
				if err = s.Storage().Put(r.Context(), "last", []byte(r.URL.RawQuery)); err == nil {
					err = all[0].SendText(r.Context(), r.URL.RawQuery)
				}
			case "/list":
				all, _ := s.Sockets(r.Context(), "")
				for _, socket := range all {
					note, _ := socket.Attachment(r.Context())
					fmt.Fprintf(w, "%s %q %s\n", socket.ID(), socket.Tags(), note)
				}
			default:
				h.mu.Lock()
				h.queries = append(h.queries, r.URL.RawQuery)
				h.mu.Unlock()
				_, err = s.AcceptSocket(w, r, actor.SocketOptions{Tags: []string{"ada"}, Attachment: []byte("note")})
			}
			if err != nil {
				fail(w, err)
			}
		},
		message: func(ctx context.Context, s actor.State, socket actor.Socket, text string) error {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.texts = append(h.texts, text)
			return s.Storage().Put(ctx, "text", []byte(text))
		},
		closed: func(_ context.Context, _ actor.State, _ actor.Socket, info actor.CloseInfo) error {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.ends = append(h.ends, fmt.Sprint(info.Code))
			return nil
		},
	}.class()
}

func (h *chatRoom) observed() (queries, ends, texts []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.queries), slices.Clone(h.ends), slices.Clone(h.texts)
}

// inChatRoom runs a test with two remote gateways. The test decides which are dead.
func inChatRoom(t *testing.T, test func(b *testNode, h *chatRoom, first, second *hosttest.Gateway, over *atomic.Bool)) {
	t.Helper()
	h, over := new(chatRoom), new(atomic.Bool)
	cfg := host.Config{
		Classes: map[string]actor.Class{"Thing": h.class()},
		Budget:  membudget.New(128 << 20), // the outbox holds 8 MiB
		Network: &hosttest.Network{IsGone: func(start uint64) bool { return start == 100 && over.Load() }},
	}
	inBubbleWith(t, cfg, func(b *testNode) { test(b, h, b.NewRemoteGateway(100), b.NewRemoteGateway(200), over) })
}

// checkResume checks the session of a client that reconnects after its gateway died.
func checkResume(t *testing.T, prepare func(*host.Host), restart bool) (err error) {
	t.Helper()
	inChatRoom(t, func(b *testNode, h *chatRoom, first, second *hosttest.Gateway, over *atomic.Bool) {
		prepare(b.Host)
		old := first.Dial(b.thing, sessionPath)
		list := b.get("/list")
		b.Host.Sockets().RemoveGateway(100, first)
		b.get("/say?one")
		b.get("/tell?two")
		if restart {
			b.Committer.NextOwnership()
		}
		over.Store(true)
		time.Sleep(20 * time.Second)
		b.get("/say?three")
		now, call := second.StartDial(b.thing, sessionPath, nil)
		if err = call.Err(); err != nil {
			return
		}
		synctest.Wait()
		if got, want := now.Received(), []string{"one", "two", "three"}; !slices.Equal(got, want) {
			err = fmt.Errorf("the client that came back got %q, want %q", got, want)
			return
		}
		if got := header(call).Get(actor.SessionHeader); got != "resumed" {
			t.Errorf("%s = %q, want resumed", actor.SessionHeader, got)
		}
		if got := now.Tags(); !slices.Equal(got, []string{"ada"}) {
			t.Errorf("tags %q, want ada", got)
		}
		if got := b.get("/list"); got != list || !strings.Contains(got, old.ID().String()) {
			t.Errorf("sockets %q, want %q", got, list)
		}
		// The object receives messages from the new connection, but none from the old connection.
		for _, text := range []string{"a", "b"} {
			if err := now.Send(text); err != nil {
				t.Error(err)
			}
		}
		_ = old.Send("late")
		b.get("/say?four")
		synctest.Wait()
		time.Sleep(time.Minute)
		queries, ends, texts := h.observed()
		if !slices.Equal(queries, []string{"user=ada"}) || len(ends) > 0 || !slices.Equal(texts, []string{"a", "b"}) {
			t.Errorf("the object saw requests %q, closes %q, messages %q, want one of user=ada, none, a and b", queries, ends, texts)
		}
		if got := now.Acked(); !slices.Equal(got, []uint64{1, 2}) {
			t.Errorf("acknowledged %v, want 1 and 2", got)
		}
		if got := now.Received(); got[len(got)-1] != "four" {
			t.Errorf("received %q, want four at the end", got)
		}
	})
	return err
}

func header(c *hosttest.Call) http.Header {
	resp, _, _ := c.Wait()
	return resp.Header
}

func TestResume(t *testing.T) {
	for _, restart := range []bool{false, true} {
		if err := checkResume(t, func(*host.Host) {}, restart); err != nil {
			t.Errorf("restart %v: %v", restart, err)
		}
	}
}

func TestResumeCheckerDetectsMissingReplay(t *testing.T) {
	needsFaults(t)
	if err := checkResume(t, func(h *host.Host) { h.InjectBug(fault.NoReplay) }, false); err == nil {
		t.Error("with what was missed forgotten: nil, want an error")
	}
}

// replayAfterDoubleFailure returns the messages replayed to a client after both its gateway and the object's
// owner failed. A second gateway is lagging at the time. The client had acknowledged two of four messages.
func replayAfterDoubleFailure(t *testing.T, prepare func(*host.Host)) (got []string) {
	t.Helper()
	inChatRoom(t, func(b *testNode, _ *chatRoom, first, second *hosttest.Gateway, over *atomic.Bool) {
		prepare(b.Host)
		b.Host.Sockets().AddGateway(100, attachingGateway{first})
		b.Host.Sockets().AddGateway(200, attachingGateway{second})
		second.Dial(b.thing, "/join")
		first.Dial(b.thing, sessionPath)
		b.get("/say?one")  // retained until the second gateway acknowledges it
		b.get("/tell?two") // only for the first gateway
		frames := first.Frames()
		b.Host.Sockets().Acknowledge(b.thing.ID, 100, frames[len(frames)-1].Number)
		b.get("/say?three")
		b.get("/say?four")
		over.Store(true)
		b.Host.Sockets().RemoveGateway(100, attachingGateway{first})
		b.Committer.NextOwnership()
		now, call := second.StartDial(b.thing, sessionPath, nil)
		if err := call.Err(); err != nil || header(call).Get(actor.SessionHeader) != "resumed" {
			t.Errorf("back: %v, %s %q, want resumed", err, actor.SessionHeader, header(call).Get(actor.SessionHeader))
		}
		synctest.Wait()
		got = now.Received()
	})
	return got
}

func TestResumeHasNoGapAfterBothWereLost(t *testing.T) {
	if got, want := replayAfterDoubleFailure(t, func(*host.Host) {}), []string{"three", "four"}; !slices.Equal(got, want) {
		t.Errorf("the client that came back got %q, want %q", got, want)
	}
	// If batches omit each gateway's acknowledged position, the replay has a gap.
	unmarked := func(c host.Committer) host.Committer { return ackDroppingCommitter{c} }
	if got, want := replayAfterDoubleFailure(
		t, func(h *host.Host) { h.WrapCommitter(unmarked) },
	), []string{"one", "three", "four"}; !slices.Equal(got, want) {
		t.Errorf("without marks the client that came back got %q, want %q: the test sees nothing", got, want)
	}
}

// ackDroppingCommitter removes per-gateway acknowledgements from batches.
type ackDroppingCommitter struct{ host.Committer }

func (c ackDroppingCommitter) Commit(object actor.ID, ownership uint64, data []byte, done func(error)) {
	b, err := record.DecodeBatch(data)
	if err != nil {
		panic(err)
	}
	b.Outbox.Acknowledged = nil
	c.Committer.Commit(object, ownership, b.Append(nil), done)
}

// If the client does not resume, the object gets one close event. It comes after 30 s if the socket
// has a session, and immediately otherwise.
func TestSessionsEnd(t *testing.T) {
	inChatRoom(t, func(b *testNode, h *chatRoom, first, _ *hosttest.Gateway, over *atomic.Bool) {
		first.Dial(b.thing, sessionPath)
		first.Dial(b.thing, "/join")
		over.Store(true)
		b.Host.Sockets().RemoveGateway(100, first)
		time.Sleep(2 * time.Second)
		if _, ends, _ := h.observed(); !slices.Equal(ends, []string{"1006"}) {
			t.Errorf("after 2 s the object received %q, want one 1006", ends)
		}
		time.Sleep(27 * time.Second)
		if _, ends, _ := h.observed(); len(ends) != 1 {
			t.Errorf("after 29 s the object received %q, want nothing of the session", ends)
		}
		time.Sleep(3 * time.Second)
		if _, ends, _ := h.observed(); !slices.Equal(ends, []string{"1006", "1006"}) {
			t.Errorf("after 32 s the object received %q, want two 1006", ends)
		}
		if got := b.get("/list"); got != "" {
			t.Errorf("sockets %q, want none", got)
		}
	})
}

// For a hibernating object, the 30 s grace period starts with its next activation.
func TestSessionsEndAfterALoad(t *testing.T) {
	inChatRoom(t, func(b *testNode, h *chatRoom, first, second *hosttest.Gateway, over *atomic.Bool) {
		first.Dial(b.thing, sessionPath)
		time.Sleep(10 * time.Minute) // it has left memory
		over.Store(true)
		b.Host.Sockets().RemoveGateway(100, first)
		time.Sleep(10 * time.Minute)
		if got := b.get("/list"); got == "" {
			t.Error("the session ended with the load, want 30 s later")
		}
		time.Sleep(32 * time.Second)
		if _, ends, _ := h.observed(); !slices.Equal(ends, []string{"1006"}) {
			t.Errorf("the object received %q, want 1006", ends)
		}
		_, call := second.StartDial(b.thing, sessionPath, nil)
		if err := call.Err(); err != nil || header(call).Get(actor.SessionHeader) != "new" {
			t.Errorf("a session that has ended: %v, %s %q, want a new one", err, actor.SessionHeader, header(call).Get(actor.SessionHeader))
		}
	})
}

// A resume supersedes a connection that is still open.
func TestResumeTakesOver(t *testing.T) {
	inChatRoom(t, func(b *testNode, h *chatRoom, first, second *hosttest.Gateway, _ *atomic.Bool) {
		old := first.Dial(b.thing, sessionPath)
		now := second.Dial(b.thing, sessionPath)
		synctest.Wait()
		if info, ok := old.Closed(); !ok || info.Code != 1008 {
			t.Errorf("the old connection: closed %v, %v, want 1008", info, ok)
		}
		old.Close(actor.CloseInfo{Code: 1006}, nil) // the old connection may also report its close
		b.get("/say?hello")
		synctest.Wait()
		if got := now.Received(); !slices.Equal(got, []string{"hello"}) {
			t.Errorf("received %q, want hello", got)
		}
		if _, ends, _ := h.observed(); len(ends) > 0 {
			t.Errorf("the object received %q, want no end", ends)
		}
	})
}

// A session is identified by both path and key.
func TestSessionsDiffer(t *testing.T) {
	inChatRoom(t, func(b *testNode, h *chatRoom, first, _ *hosttest.Gateway, _ *atomic.Bool) {
		first.Dial(b.thing, sessionPath)
		first.Dial(b.thing, strings.Replace(sessionPath, "/join", "/other", 1))
		first.Dial(b.thing, sessionPath+"x")
		if queries, _, _ := h.observed(); len(queries) != 3 {
			t.Errorf("the object was asked %d times, want 3", len(queries))
		}
		for _, bad := range []string{
			"short", sessionKey + "&" + actor.SessionParameter + "=" + sessionKey, strings.Repeat("a", 22),
			strings.Repeat("0123456", 5), sessionKey + sessionKey + "x", sessionKey + "%20",
		} {
			_, call := first.StartDial(b.thing, "/join?"+actor.SessionParameter+"="+bad, nil)
			b.wantErr(call, bad, actor.ErrSession)
		}
	})
}

// When a gateway falls too far behind, one batch both drops its retained frames and ends its
// sessions. A client therefore cannot resume and silently miss messages, even after a failover.
func TestNoResumeAfterOutboxOverrun(t *testing.T) {
	for _, next := range []bool{false, true} {
		t.Run(fmt.Sprint("next owner: ", next), func(t *testing.T) {
			inChatRoom(t, func(b *testNode, h *chatRoom, first, second *hosttest.Gateway, _ *atomic.Bool) {
				h.hold = make(chan struct{})
				first.Dial(b.thing, sessionPath)
				b.Host.Sockets().RemoveGateway(100, first)
				b.get("/flood")
				cut := b.begin("/say?held", "")
				synctest.Wait()
				var call *hosttest.Call
				if !next { // the resume is queued ahead of the close
					_, call = second.StartDial(b.thing, sessionPath, nil)
					synctest.Wait()
				}
				close(h.hold)
				if err := cut.Err(); err != nil {
					t.Fatal(err)
				}
				if next {
					b.Committer.NextOwnership()
					_, call = second.StartDial(b.thing, sessionPath, nil)
				}
				if err := call.Err(); err != nil || header(call).Get(actor.SessionHeader) != "new" {
					t.Errorf("after a cut: %v, %s %q, want a new session", err, actor.SessionHeader, header(call).Get(actor.SessionHeader))
				}
				time.Sleep(5 * time.Second)
				// The previous owner may also have delivered the close event, without committing.
				if _, ends, _ := h.observed(); len(ends) != 1 && (!next || len(ends) != 2) {
					t.Errorf("the object received the closes %v, want one", ends)
				}
			})
		})
	}
}

// A client may send its session key as a subprotocol or in the query. The class never sees the key.
func TestSessionAsSubprotocol(t *testing.T) {
	var seen []string
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		seen = append(seen, strings.Join(r.Header.Values("Sec-Websocket-Protocol"), "|"))
		w.Header().Set(actor.SessionHeader, "forged")
		chosen, _, _ := strings.Cut(r.Header.Get("Sec-Websocket-Protocol"), ",")
		if _, err := s.AcceptSocket(w, r, actor.SocketOptions{Protocol: chosen}); err != nil {
			fail(w, err)
		}
	}}.class()
	inBubble(t, class, func(b *testNode) {
		gateway := b.NewRemoteGateway(100)
		begin := func(path string, offers ...string) *hosttest.Call {
			_, call := gateway.StartDial(b.thing, path, http.Header{"Sec-Websocket-Protocol": offers})
			synctest.Wait()
			return call
		}
		const named = "holdfast.session." + sessionKey
		for _, tc := range []struct {
			name    string
			call    *hosttest.Call
			session string
		}{
			{"new", begin("/r", "chat, "+named+",holdfast.v1"), "new"},
			{"back by a subprotocol", begin("/r", "holdfast.v1", named, "chat"), "resumed"},
			{"back by the query", begin("/r?"+actor.SessionParameter+"="+sessionKey, "chat"), "resumed"},
			{"without a key", begin("/r", "holdfast.v1, chat"), ""},
		} {
			if got := header(tc.call).Get(actor.SessionHeader); tc.call.Err() != nil || got != tc.session {
				t.Errorf("%s: %v, session %q, want %q", tc.name, tc.call.Err(), got, tc.session)
			}
		}
		if want := []string{"chat", "chat"}; !slices.Equal(seen, want) {
			t.Errorf("the class saw the offers %q, want %q", seen, want)
		}
		b.wantErr(begin("/r?"+actor.SessionParameter+"="+sessionKey, "holdfast.v1", named), "two keys", actor.ErrSession)
		b.wantErr(begin("/r", named), "a key that nothing is offered beside", actor.ErrSession)
		b.wantErr(begin("/r", "holdfast.v1, holdfast.session.short"), "a short key", actor.ErrSession)
	})
}
