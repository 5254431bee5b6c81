package host_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// remoteRouter routes every request to another node.
type remoteRouter struct {
	record.Router
	dispatch func(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error
}

func (d remoteRouter) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return d.dispatch(w, r, target, socket)
}

// onTwoNodes runs a test on two nodes: near, which runs the object "a", and far,
// which runs all others.
func onTwoNodes(t *testing.T, class actor.Class, test func(near, far *testNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}}
		nearNetwork, farNetwork := new(hosttest.Network), new(hosttest.Network)
		cfg.Network = nearNetwork
		near := &testNode{Node: hosttest.New(t, cfg), t: t, network: nearNetwork}
		cfg.Start, cfg.Network = 100, farNetwork
		far := &testNode{Node: hosttest.New(t, cfg), t: t}
		near.thing = near.Target("Thing", "a")
		far.thing = near.thing
		nearNetwork.Router, farNetwork.Router = far.Host, near.Host
		near.Committer.SetOwned(func(id actor.ID) bool { return id == near.thing.ID })
		far.Committer.SetOwned(func(id actor.ID) bool { return id != near.thing.ID })
		test(near, far)
	})
}

func TestStubsReachObjectsOfOtherNodes(t *testing.T) {
	big := bytes.Repeat([]byte("0123456789abcdef"), 3<<16) // 3 MiB
	class := behavior{serve: routes{
		"/stream": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			body, feed := io.Pipe()
			go func() {
				_, err := feed.Write(big)
				_ = feed.CloseWithError(err)
			}()
			resp, err := stub(t, s, "callee").Do(r.Context(), request("POST", "/echo", body))
			if err != nil {
				return err
			}
			got, err := io.ReadAll(resp.Body)
			want(t, "the echo is what was sent", bytes.Equal(got, big), true)
			want(t, "the trailer", resp.Trailer.Get("X-Sum"), fmt.Sprint(len(big)))
			return err
		},
		"/echo": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			w.Header().Set("Trailer", "X-Sum")
			n, err := io.Copy(w, r.Body)
			w.Header().Set("X-Sum", fmt.Sprint(n))
			return err
		},
		"/back": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			resp, err := stub(t, s, "callee").Do(r.Context(), request("GET", "/call-back", nil))
			if err != nil {
				return err
			}
			body, err := io.ReadAll(resp.Body)
			want(t, "the length of a short response", resp.ContentLength, int64(len(body)))
			fmt.Fprintf(w, "%d %s %s", resp.StatusCode, resp.Header.Get("X-A"), body)
			return err
		},
		"/call-back": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			resp, err := stub(t, s, "a").Do(r.Context(), request("GET", "/ok", nil))
			if err != nil {
				return err
			}
			w.Header().Set("X-A", resp.Status)
			w.WriteHeader(http.StatusTeapot)
			_, err = io.Copy(w, resp.Body)
			return err
		},
		"/fault": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			_, err := stub(t, s, "callee").Do(r.Context(), request("GET", "/panic", nil))
			var fault *actor.FaultError
			want(t, "a panic of the callee is a fault", errors.As(err, &fault), true)
			resp, err := stub(t, s, "callee").Do(r.Context(), request("GET", "/break-off", nil))
			wantErr(t, "Do of a call that is interrupted later", err, nil)
			_, err = io.ReadAll(resp.Body)
			wantErr(t, "reading it", err, actor.ErrOutcomeUnknown)
			return nil
		},
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
		"/break-off": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, _ = w.Write([]byte("begun"))
			_ = http.NewResponseController(w).Flush()
			panic("on purpose")
		},
		"/ok": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, err := w.Write([]byte("fine"))
			return err
		},
	}.serve}.class()
	onTwoNodes(t, class, func(near, _ *testNode) {
		near.get("/stream")
		want(t, "a call that comes back", near.get("/back"), "418 OK fine")
		near.get("/fault")
	})
}

// A remote call is cancelled when its activation ends, its deadline passes, or its response is
// abandoned.
func TestCallToAnotherNodeIsCancelled(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/ask": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			_, err := stub(t, s, "callee").Do(r.Context(), request("GET", "/", nil))
			return err
		},
		"/deadline": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			ctx, cancel := context.WithTimeout(r.Context(), time.Second)
			defer cancel()
			_, err := stub(t, s, "callee").Do(ctx, request("GET", "/", nil))
			wantErr(t, "Do beyond its deadline", err, actor.ErrOutcomeUnknown)
			wantErr(t, "Do beyond its deadline", err, context.DeadlineExceeded)
			return s.Storage().Put(r.Context(), "k", nil) // the event goes on
		},
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
	}.serve}.class()
	synctest.Test(t, func(t *testing.T) {
		network := new(hosttest.Network)
		b := &testNode{Node: hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Thing": class}, Network: network}), t: t}
		b.thing = b.Target("Thing", "a")
		network.Router = remoteRouter{b.Host, func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			<-r.Context().Done()
			d.add("over")
			return actor.ErrCallerLeft
		}}
		b.Committer.SetOwned(func(id actor.ID) bool { return id == b.thing.ID })
		late := b.begin("/deadline", "")
		advance(time.Second)
		b.wantBody(late, "the call", "")
		d.want(t, "over")
		asking := b.begin("/ask", "")
		b.wantFault(b.begin("/panic", ""), "the panicking call")
		d.want(t, "over")
		b.wantErr(asking, "the asking call", actor.ErrOutcomeUnknown)
	})
}

func TestRemoteCallsKeepOrder(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "without numbers": true} {
		if !broken || fault.Enabled {
			t.Run(name, func(t *testing.T) { wantVariant(t, checkRemoteOrder(t, broken), broken) })
		}
	}
}

// checkRemoteOrder checks call order over a network that reorders requests.
func checkRemoteOrder(t *testing.T, broken bool) (err error) {
	t.Helper()
	var d traceLog
	const calls = 30
	class := behavior{serve: routes{
		"/many": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			st := stub(t, s, "callee")
			var all []actor.Call
			for i := range calls {
				if i%7 == 0 {
					_ = s.Storage().Put(r.Context(), "k", nil) // some wait for a commit
				}
				var body io.Reader
				if i%5 == 0 {
					body = io.MultiReader(bytes.NewReader([]byte("a body of unknown length")))
				}
				call, err := st.Start(r.Context(), request("POST", fmt.Sprintf("/note?n=%d", i), body))
				if err != nil {
					return err
				}
				all = append(all, call)
			}
			for _, call := range all {
				if _, err := call.Response(r.Context()); err != nil {
					return err
				}
			}
			return nil
		},
		"/note": func(_ actor.State, _ http.ResponseWriter, r *http.Request) error {
			d.add("%s", r.URL.Query().Get("n"))
			return nil
		},
	}.serve}.class()
	onTwoNodes(t, class, func(near, far *testNode) {
		if broken {
			near.Host.InjectBug(fault.NoCallOrder)
		}
		near.network.Router = remoteRouter{far.Host, func(
			w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID,
		) error {
			sleep(time.Duration(len(r.URL.Query().Get("n"))*37%3+1) * time.Millisecond)
			if n := r.URL.Query().Get("n"); n == "3" || n == "14" {
				sleep(50 * time.Millisecond)
			}
			return far.Host.Dispatch(w, r, target, socket)
		}}
		call := near.begin("/many", "")
		advance(time.Minute)
		near.wantBody(call, "the call", "")
		var wanted []string
		for i := range calls {
			wanted = append(wanted, fmt.Sprint(i))
		}
		if got := d.take(); got != strings.Join(wanted, " ") {
			err = fmt.Errorf("%w: the callee saw %s", errVariant, got)
		}
	})
	return err
}

// Calls that are queued when their target moves are resent in order to the new owner.
func TestQueuedCallsAreResent(t *testing.T) {
	var d traceLog
	hang := newLatch()
	class := behavior{serve: routes{
		"/many": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			st := stub(t, s, "callee")
			var all []actor.Call
			for i := range 5 {
				call, err := st.Start(r.Context(), request("POST", fmt.Sprintf("/note?n=%d", i), nil))
				if err != nil {
					return err
				}
				all = append(all, call)
			}
			for i, call := range all {
				_, err := call.Response(r.Context())
				want(t, fmt.Sprintf("error of call %d", i), err, nil)
			}
			return nil
		},
		"/note": func(_ actor.State, _ http.ResponseWriter, r *http.Request) error {
			d.add("%s", r.URL.Query().Get("n"))
			return nil
		},
		"/hang": func(actor.State, http.ResponseWriter, *http.Request) error { hang.wait(); return nil },
	}.serve}.class()
	onTwoNodes(t, class, func(near, far *testNode) {
		callee := near.Target("Thing", "callee")
		near.Committer.SetOwned(func(actor.ID) bool { return true })
		far.Committer.SetOwned(func(actor.ID) bool { return false })
		hanging := near.StartCall(callee, "GET", "/hang", "")
		synctest.Wait()
		call := near.begin("/many", "") // the calls queue on this node, behind the blocked call
		near.Committer.SetOwned(func(id actor.ID) bool { return id == near.thing.ID })
		far.Committer.SetOwned(func(id actor.ID) bool { return id != near.thing.ID })
		near.Host.Disown(callee.ID)
		near.wantErr(hanging, "the call that hangs", actor.ErrNotOwner)
		hang.open()
		near.wantBody(call, "the call", "")
		d.want(t, "0 1 2 3 4")
	})
}
