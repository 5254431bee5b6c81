package host_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// stub returns a stub of the named object of the class Thing.
func stub(t *testing.T, s actor.State, name string) actor.Stub {
	t.Helper()
	st := s.Object("Thing", name)
	if err := st.Err(); err != nil {
		t.Error(err)
	}
	return st
}

func request(method, path string, body io.Reader) *http.Request {
	r, err := http.NewRequest(method, path, body)
	if err != nil {
		panic(err)
	}
	return r
}

func TestCallsOfOneStubKeepTheirOrder(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/many": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			st := stub(t, s, "callee")
			var calls []actor.Call
			for i := range 30 {
				if i%7 == 0 {
					_ = s.Storage().Put(r.Context(), "k", nil) // some wait for a commit
				}
				call, err := st.Start(r.Context(), request("GET", fmt.Sprintf("/note?n=%d", i), nil))
				if err != nil {
					return err
				}
				calls = append(calls, call)
			}
			for _, call := range calls {
				resp, err := call.Response(r.Context())
				if err != nil {
					return err
				}
				body, _ := io.ReadAll(resp.Body)
				fmt.Fprintf(w, "%s ", body)
			}
			return nil
		},
		"/note": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			d.add("%s", r.URL.Query().Get("n"))
			_, err := fmt.Fprint(w, r.URL.Query().Get("n"))
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		var wanted []string
		for i := range 30 {
			wanted = append(wanted, fmt.Sprint(i))
		}
		want(t, "responses", b.get("/many"), strings.Join(wanted, " ")+" ")
		d.want(t, strings.Join(wanted, " "))
	})
}

func TestStubOfABrokenActivationFails(t *testing.T) {
	var kept actor.Stub
	class := behavior{serve: routes{
		"/keep": func(s actor.State, _ http.ResponseWriter, _ *http.Request) error {
			kept = stub(t, s, "callee")
			return nil
		},
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
		"/use": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			_, err := kept.Do(r.Context(), request("GET", "/ok", nil))
			wantErr(t, "Do of a stub of an activation that has ended", err, actor.ErrNotInHandler)
			_, err = stub(t, s, "callee").Do(r.Context(), request("GET", "/ok", nil))
			return err
		},
		"/ok": func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/keep")
		b.wantFault(b.begin("/panic", ""), "the panicking call")
		b.get("/use")
	})
}

func TestStubsOfNamesAndIDs(t *testing.T) {
	class := behavior{serve: routes{
		"/who": func(s actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, err := fmt.Fprintf(w, "%s %q %s", s.Class(), s.Name(), s.ID())
			return err
		},
		"/store": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().Put(r.Context(), "k", nil)
		},
	}.serve}
	other := class.class()
	check := func(ctx context.Context, s actor.State) {
		_, err := s.Object("None", "x").Do(ctx, request("GET", "/who", nil))
		wantErr(t, "a call to an unknown class", err, actor.ErrUnknownClass)
		_, _, err = s.NewObject("None").Dial(ctx, request("GET", "/who", nil))
		wantErr(t, "a socket to an unknown class", err, actor.ErrUnknownClass)
		who := func(st actor.Stub) string {
			resp, err := st.Do(ctx, request("GET", "/who", nil))
			if err != nil {
				t.Error(err)
				return ""
			}
			body, _ := io.ReadAll(resp.Body)
			return string(body)
		}
		named := s.Object("Thing", "x")
		hex := named.ID().String()
		want(t, "a named object", who(named), `Thing "x" `+hex)
		_, err = named.Do(ctx, request("GET", "/store", nil))
		wantErr(t, "Do", err, nil)
		same := s.ObjectByID("Thing", hex)
		want(t, "the same object by its ID", who(same), `Thing "x" `+hex)
		for _, name := range []string{"", strings.Repeat("n", actor.MaxNameBytes+1), "\xff"} {
			err = s.Object("Thing", name).Err()
			wantErr(t, fmt.Sprintf("Named(%.5q)", name), err, actor.ErrBadName)
		}
		foreign := s.Object("Other", "x")
		altered := "0" + hex[1:]
		if hex[0] == '0' {
			altered = "1" + hex[1:]
		}
		for _, id := range []string{"", hex[1:], hex + "00", "zz" + hex[2:], altered, foreign.ID().String()} {
			err = s.ObjectByID("Thing", id).Err()
			wantErr(t, fmt.Sprintf("ByID(%s)", id), err, actor.ErrBadID)
		}
		unique := s.NewObject("Thing")
		want(t, "a unique object", who(unique), `Thing "" `+unique.ID().String())
		again := s.ObjectByID("Thing", unique.ID().String())
		want(t, "a unique object by its ID", who(again), `Thing "" `+unique.ID().String())
		unstored := s.Object("Thing", "never stored anything")
		byID := s.ObjectByID("Thing", unstored.ID().String())
		want(t, "an object that stored nothing, by its ID", who(byID), `Thing "" `+unstored.ID().String())
	}
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class.class(), "Other": other, "Asker": scripted(&check)}}
	inBubbleWith(t, cfg, func(b *testNode) {
		b.MustCall(b.Target("Asker", "a"), "GET", "/", "")
		x := b.Target("Thing", "x")
		b.Restart() // an object's name is persisted with its data
		x.Name = ""
		want(t, "by its ID after a restart", b.MustCall(x, "GET", "/who", ""), `Thing "x" `+x.ID.String())
	})
}

func TestCallCarriesTheWholeRequest(t *testing.T) {
	class := behavior{serve: routes{
		"/ask": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			inner := request("PATCH", "http://host/a%2Fb/c?q=1", strings.NewReader("body"))
			inner.Header.Set("X-Asked", "yes")
			resp, err := stub(t, s, "callee").Do(r.Context(), inner)
			if err != nil {
				return err
			}
			body, _ := io.ReadAll(resp.Body)
			want(t, "the length", resp.ContentLength, int64(len(body)))
			_, err = fmt.Fprintf(w, "%d %s %s", resp.StatusCode, resp.Header.Get("X-Answer"), body)
			return err
		},
		"/a/b/c": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			body, _ := io.ReadAll(r.Body)
			w.Header().Set("X-Answer", "no")
			w.WriteHeader(http.StatusTeapot)
			_, err := fmt.Fprintf(w, "%s %s %s %s %s", r.Method, r.RequestURI, r.Host, r.Header.Get("X-Asked"), body)
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		want(t, "the response", b.get("/ask"), "418 no PATCH /a%2Fb/c?q=1 host yes body")
	})
}

func TestCallStreamsBothWays(t *testing.T) {
	var d traceLog
	big := bytes.Repeat([]byte("0123456789abcdef"), 3<<16) // 3 MiB
	class := behavior{serve: routes{
		"/ask": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			body, feed := io.Pipe()
			call, err := stub(t, s, "callee").Start(r.Context(), request("POST", "/echo", body))
			if err != nil {
				return err
			}
			go func() {
				_, err := feed.Write(big)
				_ = feed.CloseWithError(err)
			}()
			resp, err := call.Response(r.Context())
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			d.add("head")
			got, err := io.ReadAll(resp.Body)
			want(t, "the echo is what was sent", bytes.Equal(got, big), true)
			want(t, "the trailer", resp.Trailer.Get("X-Sum"), fmt.Sprint(len(big)))
			return err
		},
		"/echo": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			w.Header().Set("Trailer", "X-Sum")
			n, err := io.Copy(w, r.Body)
			w.Header().Set("X-Sum", fmt.Sprint(n))
			d.add("echoed")
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/ask")
		d.want(t, "head echoed")
	})
}

func TestAbandonedResponseBody(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/give-up": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			body, feed := io.Pipe()
			call, err := stub(t, s, "callee").Start(r.Context(), request("POST", "/endless", body))
			if err != nil {
				return err
			}
			go func() {
				for {
					if _, err := feed.Write(make([]byte, 1<<20)); err != nil {
						return
					}
				}
			}()
			resp, err := call.Response(r.Context())
			if err != nil {
				return err
			}
			return resp.Body.Close()
		},
		"/forget": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			body, feed := io.Pipe()
			_, err := stub(t, s, "callee").Start(r.Context(), request("POST", "/short", body))
			go func() {
				_, err := feed.Write(make([]byte, 4<<20))
				d.add("fed:%t", err != nil)
			}()
			return err
		},
		"/short": func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
		"/endless": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := io.Copy(w, r.Body)
			d.add("ended:%t", err != nil)
			return nil
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/give-up")
		d.want(t, "ended:true")
		b.get("/forget")
		d.want(t, "fed:true")
	})
}

func TestErrorsOfCalls(t *testing.T) {
	hang := newLatch()
	var f func(ctx context.Context, s actor.State)
	thing := behavior{serve: routes{
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
		"/hang":  func(actor.State, http.ResponseWriter, *http.Request) error { hang.wait(); return nil },
		"/break-off": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, _ = w.Write([]byte("begun"))
			_ = http.NewResponseController(w).Flush()
			panic("on purpose")
		},
		"/ok": func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
	}.serve}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": thing, "Asker": scripted(&f)}}
	inBubbleWith(t, cfg, func(b *testNode) {
		ask := func() *hosttest.Call { return b.StartCall(b.Target("Asker", "a"), "GET", "/", "") }
		f = func(ctx context.Context, s actor.State) {
			var fault *actor.FaultError
			_, err := stub(t, s, "callee").Do(ctx, request("GET", "/panic", nil))
			want(t, "a panic of the callee is a fault", errors.As(err, &fault), true)

			resp, err := stub(t, s, "callee").Do(ctx, request("GET", "/break-off", nil))
			wantErr(t, "Do of a call that is interrupted later", err, nil)
			_, err = io.ReadAll(resp.Body)
			want(t, "reading it ends with a fault", errors.As(err, &fault), true)

			failing := io.MultiReader(strings.NewReader("x"), badReader{})
			_, err = stub(t, s, "callee").Do(ctx, request("POST", "/ok", failing))
			wantErr(t, "Do with a body that breaks", err, nil) // nobody read it
		}
		b.wantBody(ask(), "the asker", "")

		b.StartCall(b.Target("Thing", "busy"), "GET", "/hang", "")
		synctest.Wait()
		for range 1024 {
			b.StartCall(b.Target("Thing", "busy"), "GET", "/ok", "")
		}
		synctest.Wait()
		f = func(ctx context.Context, s actor.State) {
			_, err := stub(t, s, "busy").Do(ctx, request("GET", "/ok", nil))
			wantErr(t, "Do to a full mailbox", err, actor.ErrMailboxFull)
			wantErr(t, "and hence", err, actor.ErrOverloaded)
		}
		b.wantBody(ask(), "the asker", "")
		hang.open()
		synctest.Wait()
	})
}

type badReader struct{}

func (badReader) Read([]byte) (int, error) { return 0, errors.New("broken") }

// Neither side times out while the callee is at a yield point.
func TestLongCallIsNoTimeout(t *testing.T) {
	class := behavior{serve: routes{
		"/ask": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			_, err := stub(t, s, "callee").Do(r.Context(), request("GET", "/slow", nil))
			return err
		},
		"/slow": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Outside(r.Context(), func(context.Context) error { sleep(time.Hour); return nil })
		},
		"/ok": func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		c := b.begin("/ask", "")
		b.get("/ok")
		advance(time.Hour)
		b.wantBody(c, "the long call", "")
	})
}

// dialer returns routes in which /dial opens a socket to the object "server" and sends the messages
// given in the query.
func dialer(t *testing.T, d *traceLog) routes {
	t.Helper()
	return routes{
		"/dial": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			c, resp, err := stub(t, s, "server").Dial(r.Context(), request("GET", "/socket", nil))
			if err != nil {
				return err
			}
			want(t, "the status", resp.StatusCode, http.StatusSwitchingProtocols)
			for _, text := range r.URL.Query()["say"] {
				if err := c.Send(r.Context(), actor.Message{Kind: actor.Text, Data: []byte(text)}); err != nil {
					return err
				}
			}
			if r.URL.Query().Has("close") {
				if err := c.Close(r.Context(), 0, ""); err != nil {
					return err
				}
				wantErr(t, "Send after Close", c.Send(r.Context(), actor.Message{Kind: actor.Binary}), actor.ErrSocketClosed)
			}
			if r.URL.Query().Has("panic") {
				panic("on purpose")
			}
			for {
				m, err := c.Receive(r.Context())
				if code, reason, ok := actor.IsSocketClosed(err); ok {
					d.add("end:%d:%s", code, reason)
					return nil
				}
				if err != nil {
					return err
				}
				d.add("got:%s", m.Data)
			}
		},
		"/rejected": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			c, resp, err := stub(t, s, "server").Dial(r.Context(), request("GET", "/nothing", nil))
			want(t, "there is a socket", c != nil, false)
			fmt.Fprint(w, resp.StatusCode)
			return err
		},
		"/socket": accept,
	}
}

func TestSocketsBetweenObjects(t *testing.T) {
	var d, server traceLog // each side has its own order
	class := socketClass(&server, behavior{
		start: func(context.Context, actor.State) error { return nil },
		serve: dialer(t, &d).serve,
		message: func(ctx context.Context, s actor.State, socket actor.Socket, text string) error {
			server.add("%s", text)
			switch text {
			case "bye":
				return socket.Close(ctx, 4000, "bye")
			case "auto":
				return s.SetAutoReply(ctx, &actor.AutoReply{Request: "ping", Reply: "pong"})
			}
			return s.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte("re:" + text)}, actor.BroadcastOptions{})
		},
	}).class()
	inBubble(t, class, func(b *testNode) {
		b.wantBody(b.begin("/dial?say=one&say=two&say=bye", ""), "the call", "")
		server.want(t, "one two bye")
		d.want(t, "got:re:one got:re:two end:4000:bye")
		b.wantBody(b.begin("/dial?say=auto&close=", ""), "the call", "")
		server.want(t, "auto closed:1005::true")
		d.want(t, "end:1005:")
		b.wantBody(b.begin("/dial?say=ping&say=bye", ""), "the call", "")
		server.want(t, "bye")
		d.want(t, "got:pong end:4000:bye")
		want(t, "the status of a rejected dial", b.get("/rejected"), "404")
		b.wantFault(b.begin("/dial?say=one&panic=", ""), "a dialler that panics")
		synctest.Wait()
		// Frames that depended on no write were already sent. The socket closes when its activation ends.
		if got := server.take(); !strings.HasSuffix(got, "closed:1006:the dialling object's activation has ended:false") {
			t.Errorf("what happened: %q, want a close 1006", got)
		}
		sockets, _ := b.Store().Sockets(b.Target("Thing", "server").ID)
		want(t, "sockets that are left", len(sockets), 0)
	})
}

// No socket is leaked if the dialling activation ends before the target accepts.
func TestDiallerThatEndsBeforeTheAccept(t *testing.T) {
	var d traceLog
	gate := newLatch()
	r := dialer(t, &d)
	r["/panic"] = func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") }
	r["/socket"] = func(s actor.State, w http.ResponseWriter, r *http.Request) error {
		if err := gate.outside(r.Context(), s); err != nil {
			return err
		}
		return accept(s, w, r)
	}
	class := socketClass(&d, behavior{serve: r.serve, start: func(context.Context, actor.State) error { return nil }}).class()
	inBubble(t, class, func(b *testNode) {
		dialling := b.begin("/dial", "")
		b.wantFault(b.begin("/panic", ""), "the panicking call")
		b.wantErr(dialling, "the dialling call", actor.ErrOutcomeUnknown)
		gate.open()
		synctest.Wait()
		if got := d.take(); !strings.HasPrefix(got, "closed:1006:") {
			t.Errorf("what happened: %q, want a close 1006", got)
		}
		sockets, _ := b.Store().Sockets(b.Target("Thing", "server").ID)
		want(t, "sockets that are left", len(sockets), 0)
	})
}

func TestDiallerThatDoesNotReceiveLosesItsSocket(t *testing.T) {
	var d traceLog
	class := socketClass(&d, behavior{
		start: func(context.Context, actor.State) error { return nil },
		serve: routes{
			"/dial": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				c, _, err := stub(t, s, "server").Dial(r.Context(), request("GET", "/socket", nil))
				if err != nil {
					return err
				}
				if err := c.Send(r.Context(), actor.Message{Kind: actor.Text, Data: []byte("flood")}); err != nil {
					return err
				}
				if err := s.Outside(r.Context(), func(context.Context) error { sleep(time.Second); return nil }); err != nil {
					return err
				}
				n := 0
				for ; ; n++ {
					if _, err = c.Receive(r.Context()); err != nil {
						break
					}
				}
				code, _, _ := actor.IsSocketClosed(err)
				d.add("received:%d end:%d", n, code)
				return nil
			},
			"/socket": accept,
		}.serve,
		message: func(ctx context.Context, _ actor.State, socket actor.Socket, _ string) error {
			for range 2000 {
				if err := socket.SendText(ctx, "x"); err != nil {
					return err
				}
			}
			return nil
		},
	}).class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}, Budget: membudget.New(2000*65 - 1)} // one byte too small
	inBubbleWith(t, cfg, func(b *testNode) {
		c := b.begin("/dial", "")
		advance(2 * time.Second)
		b.wantBody(c, "the call", "")
		d.want(t, "closed:1013:memory budget exceeded:false received:0 end:1013")
	})
}

// Drain slows a sender down to the pace of its receiver. In this test, the receiver's mailbox is
// smaller than the send window.
func TestClientSocketBackpressure(t *testing.T) {
	const messages, mailbox = 300, 8
	var handled atomic.Int64
	class := behavior{
		serve: routes{"/socket": accept, "/dial": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			ctx := r.Context()
			c, _, err := stub(t, s, "server").Dial(ctx, request("GET", "/socket", nil))
			for sent := int64(1); sent <= messages && err == nil; sent++ {
				err = errors.Join(c.Send(ctx, actor.Message{Kind: actor.Text}), c.Drain(ctx))
				if ahead := sent - handled.Load(); ahead > mailbox+1 {
					return fmt.Errorf("the sender is %d messages ahead", ahead)
				}
			}
			return err
		}}.serve,
		message: func(context.Context, actor.State, actor.Socket, string) error {
			time.Sleep(time.Millisecond)
			handled.Add(1)
			return nil
		},
	}.class()
	class.Mailbox = mailbox
	inBubble(t, class, func(b *testNode) {
		c := b.begin("/dial", "")
		advance(time.Second)
		b.wantBody(c, "the call", "")
		want(t, "handled messages", handled.Load(), messages)
	})
}

func TestNotifyDeliversResponse(t *testing.T) {
	var d traceLog
	gate := newLatch()
	class := behavior{serve: routes{
		"/ask": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			call, err := stub(t, s, "callee").Start(r.Context(), request("GET", "/"+r.URL.Query().Get("what"), nil))
			if err != nil {
				return err
			}
			call.Notify(func(resp *http.Response, err error) {
				if err != nil {
					d.add("%v", err)
					return
				}
				body, err := io.ReadAll(resp.Body)
				d.add("%d:%d:%v:%v", resp.StatusCode, len(body), resp.ContentLength < 0, err)
				_ = resp.Body.Close()
			})
			if r.URL.Query().Has("cancel") {
				call.Cancel()
			}
			d.add("asked")
			return nil
		},
		"/short": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, err := fmt.Fprint(w, "short")
			return err
		},
		"/long": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			for range 3 {
				if _, err := w.Write(bytes.Repeat([]byte("x"), 5000)); err != nil {
					return err
				}
				if err := http.NewResponseController(w).Flush(); err != nil {
					return err
				}
				if err := s.Outside(r.Context(), func(context.Context) error { sleep(time.Second); return nil }); err != nil {
					return err
				}
			}
			return nil
		},
		"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return gate.outside(r.Context(), s)
		},
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/ask?what=short")
		d.want(t, "asked 200:5:false:<nil>")
		b.get("/ask?what=long")
		advance(5 * time.Second)
		d.want(t, "asked 200:15000:true:<nil>")
		b.get("/ask?what=wait&cancel")
		synctest.Wait()
		if got := d.take(); !strings.Contains(got, actor.ErrOutcomeUnknown.Error()) {
			t.Errorf("a call that was cancelled: %q, want %v", got, actor.ErrOutcomeUnknown)
		}
		gate.open()
		b.get("/ask?what=panic")
		synctest.Wait()
		if got := d.take(); !strings.Contains(got, "fault") {
			t.Errorf("a call that failed: %q, want a fault", got)
		}
	})
}

func TestListenOutlivesItsEvent(t *testing.T) {
	var d, server traceLog
	dial := func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
		socket, _, err := stub(t, s, "callee").Dial(r.Context(), request("GET", "/accept", nil))
		if err != nil {
			return err
		}
		for _, text := range []string{"one", "two", "bye"} {
			err = errors.Join(err, socket.Send(r.Context(), actor.Message{Kind: actor.Text, Data: []byte(text)}))
		}
		return errors.Join(err, socket.Listen(r.Context(), func(ctx context.Context, m actor.Message, end error) {
			code, _, _ := actor.IsSocketClosed(end)
			d.add("%s:%d:%v", m.Data, code, s.Storage().Put(ctx, "heard", m.Data))
		}))
	}
	class := socketClass(&server, behavior{
		serve: routes{"/dial": dial, "/accept": accept}.serve,
		message: func(ctx context.Context, _ actor.State, socket actor.Socket, text string) error {
			if text == "bye" {
				return socket.Close(ctx, 4000, "")
			}
			return socket.Send(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)})
		},
	}).class()
	inBubble(t, class, func(b *testNode) {
		b.wantBody(b.begin("/dial", ""), "the call", "")
		d.want(t, "one:0:<nil> two:0:<nil> :4000:<nil>")
	})
}
