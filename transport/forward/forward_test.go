package forward

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// hop is a gateway with a router and one peer, over memory connections.
type hop struct {
	router *Router
	server *Server
	here   *funcLocal
	there  *funcLocal
	owners *fixedResolver

	latency atomic.Int64 // of the peer's writes
	writes  atomic.Int64 // by the peer

	mu     sync.Mutex // guards the following fields
	conns  []net.Conn
	down   bool
	frozen chan struct{} // closed by thaw; nil while the peer runs
}

// funcLocal is an ObjectHost backed by a function.
type funcLocal struct {
	ids      record.IDSource
	dispatch func(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error
}

func (l *funcLocal) IDs(class string) (record.IDSource, bool) { return l.ids, class == "C" }

func (l *funcLocal) IDsFrom(string) record.IDSource { return l.ids }

func (l *funcLocal) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return l.dispatch(w, r, target, socket)
}

func (l *funcLocal) Message(context.Context, actor.ID, actor.SocketID, uint64, actor.Message) error {
	return nil
}

func (l *funcLocal) SocketClosed(actor.ID, actor.SocketID, actor.CloseInfo, error) {}

// fixedResolver returns the owner that the test sets.
type fixedResolver struct {
	holders []string // fixed before the first call

	mu      sync.Mutex // guards the following fields
	owner   link.ShardOwner
	ok      bool
	changed chan struct{}
	number  uint64 // ownership epoch; incremented by set
}

// Hint implements link.OwnerHintExchanger.
func (f *fixedResolver) Hint(actor.ID) (link.OwnerHint, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return link.OwnerHint{Node: f.owner.Node, Ownership: f.number}, f.ok
}

// Learn implements link.OwnerHintExchanger.
func (f *fixedResolver) Learn(actor.ID, link.OwnerHint) (link.ShardOwner, bool) {
	return link.ShardOwner{}, false
}

func (f *fixedResolver) Replicas(actor.ID) []string { return f.holders }

func (f *fixedResolver) Owner(actor.ID) (link.ShardOwner, bool, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.owner, f.ok, f.changed
}

func (f *fixedResolver) set(owner link.ShardOwner, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.owner, f.ok = owner, ok
	if ok {
		f.number++
	}
	close(f.changed)
	f.changed = make(chan struct{})
}

func (rt *Router) useHints(h link.OwnerHintExchanger) { rt.Hints, rt.failovers.hints = h, h }

func (s *Server) useHints(h link.OwnerHintExchanger) { s.cfg.Hints = h }

func newHop(t *testing.T) *hop {
	t.Helper()
	ids := record.NewIDSource([]byte("secret"), "C")
	reject := func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
		return actor.ErrNotOwner
	}
	h := &hop{
		here: &funcLocal{ids, reject}, there: &funcLocal{ids, reject},
		owners: &fixedResolver{owner: link.ShardOwner{Node: "b"}, ok: true, changed: make(chan struct{})},
	}
	h.server = NewServer(ServerConfig{Local: h.there, PublicURL: "http://b:8080", Log: slog.New(slog.DiscardHandler)})
	peers := NewClient(h.dial, nil)
	h.router = NewRouter(Config{Local: h.here, Resolver: h.owners, Client: peers, PublicURL: "http://a:8080"})
	t.Cleanup(func() {
		h.thaw()
		peers.Close()
		if err := h.server.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		for _, budget := range []*membudget.Budget{peers.budget, h.server.cfg.Budget} {
			if budget.Close(); budget.Total() != 0 {
				t.Errorf("%d bytes are still charged to a memory budget", budget.Total())
			}
		}
	})
	return h
}

func (h *hop) dial(ctx context.Context, node string) (net.Conn, error) {
	select {
	case <-h.running():
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.down || node != "b" {
		return nil, errors.New("no route")
	}
	mine, theirs := net.Pipe()
	h.conns = append(h.conns, mine, theirs)
	h.server.Accept(&peerConn{Conn: theirs, hop: h})
	return mine, nil
}

// peerConn is the peer's end of a connection. While the peer is frozen, it behaves like that of a
// stopped process: it accepts data, but delivers and sends nothing.
type peerConn struct {
	net.Conn

	hop *hop
}

func (c *peerConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	<-c.hop.running()
	return n, err
}

func (c *peerConn) Write(p []byte) (int, error) {
	<-c.hop.running()
	time.Sleep(time.Duration(c.hop.latency.Load()))
	c.hop.writes.Add(1)
	return c.Conn.Write(p)
}

// running returns a channel that is closed unless the peer is frozen.
func (h *hop) running() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.frozen != nil {
		return h.frozen
	}
	running := make(chan struct{})
	close(running)
	return running
}

func (h *hop) freeze() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.frozen = make(chan struct{})
}

func (h *hop) thaw() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.frozen != nil {
		close(h.frozen)
		h.frozen = nil
	}
}

func (h *hop) dialed() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.conns) / 2
}

// handle makes the peer serve every request with f.
func (h *hop) handle(f http.HandlerFunc) {
	h.there.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		f(w, r)
		return nil
	}
}

// cut breaks all connections.
func (h *hop) cut() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.conns {
		c.Close()
	}
}

func (h *hop) call(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	err := h.dispatch(&httpio.StatusWriter{ResponseWriter: w}, r)
	return w.Result(), err
}

// dispatch returns http.ErrAbortHandler if the response is aborted.
func (h *hop) dispatch(w http.ResponseWriter, r *http.Request) (err error) {
	id, err := h.here.ids.Named("ä/b")
	if err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			err = p.(error)
		}
	}()
	return h.router.Dispatch(w, r, record.Target{Class: "C", ID: id, Name: "ä/b"}, actor.SocketID{})
}

func TestForwardPreservesRequest(t *testing.T) {
	h := newHop(t)
	h.there.dispatch = func(w http.ResponseWriter, r *http.Request, target record.Target, _ actor.SocketID) error {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		got := fmt.Sprintf("%s %s %s %s %q %s %s", r.Method, r.URL.EscapedPath(), r.URL.RawQuery, r.Host, body, r.Header["X"], target.Name)
		w.Header().Set("Trailer", "T")
		w.Header()["X-Answer"] = []string{"1", "2"}
		w.WriteHeader(http.StatusTeapot)
		io.WriteString(w, got)
		w.Header().Set("T", "end")
		return nil
	}
	r := httptest.NewRequest("PATCH", "/a%2Fb/c?x=1;2", strings.NewReader("body"))
	r.Host = "chat.example"
	r.Header["X"] = []string{"p", "q"}
	r.Header.Set(link.HeaderObject, "forged")
	r.Header.Set(problem.HeaderError, "forged")
	resp, err := h.call(r)
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(resp.Body)
	if want := `PATCH /a%2Fb/c x=1;2 chat.example "body" [p q] ä/b`; string(body) != want {
		t.Errorf("the owner saw %s, want %s", body, want)
	}
	if resp.StatusCode != http.StatusTeapot || !slices.Equal(resp.Header["X-Answer"], []string{"1", "2"}) {
		t.Errorf("response = %d %v, want 418 and X-Answer 1, 2", resp.StatusCode, resp.Header)
	}
	if resp.Trailer.Get("T") != "end" {
		t.Errorf("trailer = %v, want T: end", resp.Trailer)
	}
}

func TestForwardStreamsBothWays(t *testing.T) {
	h := newHop(t)
	h.there.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		buf := make([]byte, 4)
		for {
			if _, err := io.ReadFull(r.Body, buf); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			w.Write(bytes.ToUpper(buf))
			w.(http.Flusher).Flush()
		}
	}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).EnableFullDuplex()
		id, _ := h.here.ids.Named("x")
		if err := h.router.Dispatch(w, r, record.Target{Class: "C", ID: id}, actor.SocketID{}); err != nil {
			t.Error(err)
		}
	}))
	defer front.Close()
	in, out := io.Pipe()
	req, _ := http.NewRequestWithContext(t.Context(), "POST", front.URL, in)
	go out.Write([]byte("ping")) // read by the client's transport before it has a response
	resp, err := front.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	got := make([]byte, 4)
	for _, word := range []string{"PING", "PONG"} {
		if _, err := io.ReadFull(resp.Body, got); err != nil || string(got) != word {
			t.Fatalf("read %q, %v, want %s", got, err, word)
		}
		if word == "PING" {
			out.Write([]byte("pong"))
		}
	}
	out.Close()
	if rest, err := io.ReadAll(resp.Body); err != nil || len(rest) > 0 {
		t.Errorf("rest = %q, %v, want none", rest, err)
	}
}

func TestRejectedRequestIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		rejections := 3
		h.there.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			io.ReadAll(r.Body)
			if rejections--; rejections == 0 {
				h.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
			}
			return actor.ErrNotOwner
		}
		h.here.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			_, err := io.Copy(w, r.Body)
			return err
		}
		resp, err := h.call(httptest.NewRequest("POST", "/", strings.NewReader("once")))
		if err != nil {
			t.Fatal(err)
		}
		if body, _ := io.ReadAll(resp.Body); string(body) != "once" || rejections != 0 {
			t.Errorf("body = %q after %d rejections left, want once, 0", body, rejections)
		}
	})
}

func TestForwardWaitsForAnOwnerAndGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.owners.set(link.ShardOwner{}, false)
		began := time.Now()
		if _, err := h.call(httptest.NewRequest("GET", "/", nil)); !errors.Is(err, actor.ErrNotOwner) || time.Since(began) != link.OwnerWait {
			t.Errorf("without an owner: %v after %v, want ErrNotOwner after %v", err, time.Since(began), link.OwnerWait)
		}
		h.owners.set(link.ShardOwner{Node: "b"}, true)
		h.down = true
		began = time.Now()
		if _, err := h.call(httptest.NewRequest("GET", "/", nil)); !errors.Is(err, actor.ErrNotOwner) || time.Since(began) != link.OwnerWait {
			t.Errorf("with an unreachable owner: %v after %v, want ErrNotOwner after %v", err, time.Since(began), link.OwnerWait)
		}
	})
}

// A request reaches the owner even if the resolver stays wrong.
func TestFallbackToReplicas(t *testing.T) {
	for _, known := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			h := newHop(t)
			h.owners.holders = []string{"a", "b"}
			h.owners.set(link.ShardOwner{Node: "c"}, known)
			h.there.dispatch = func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
				w.WriteHeader(http.StatusNoContent)
				return nil
			}
			began := time.Now()
			if resp, err := h.call(httptest.NewRequest("GET", "/", nil)); err != nil || time.Since(began) > link.OwnerWait/10 {
				t.Errorf("owner guessed: %v: %v, %v after %v, want a response of b within %v", known, resp.StatusCode, err,
					time.Since(began), link.OwnerWait/10)
			}
		})
	}
}

func TestObjectCannotFakeRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		runs := 0
		h.there.dispatch = func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
			runs++
			w.Header().Set("Holdfast-Error", "not_owner")
			w.WriteHeader(http.StatusTeapot)
			return nil
		}
		if resp, err := h.call(httptest.NewRequest("POST", "/", nil)); err != nil || resp.StatusCode != http.StatusTeapot || runs != 1 {
			t.Errorf("call = %v, %v after %d runs, want 418 after 1", resp.StatusCode, err, runs)
		}
	})
}

func TestForwardThatBreaksIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		runs := 0
		h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			runs++
			h.cut()
			return nil
		}
		_, err := h.call(httptest.NewRequest("POST", "/", nil))
		if !errors.Is(err, actor.ErrOutcomeUnknown) || runs != 1 {
			t.Errorf("call = %v after %d runs, want ErrOutcomeUnknown after 1", err, runs)
		}
	})
}

func TestForwardCarriesErrors(t *testing.T) {
	h := newHop(t)
	for _, want := range []error{
		actor.ErrOutcomeUnknown, actor.ErrHandlerTimeout, actor.ErrAborted, actor.ErrMailboxFull, actor.ErrStuck, actor.ErrOverloaded,
		actor.ErrStorageFull, actor.ErrRejected, actor.ErrResponseNotStored, actor.ErrPartiallyApplied, actor.ErrKeyInProgress,
		actor.ErrKeyReused, actor.ErrTooManyIdempotencyKeys, actor.ErrIdempotencyKey, actor.ErrSession, actor.ErrKeyedBody, actor.ErrBodyTimeout,
		actor.ErrBody, actor.ErrBadID, actor.ErrInternalOnly, &actor.FaultError{ID: "0123"},
	} {
		h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			return fmt.Errorf("%w: somewhere", want)
		}
		if _, err := h.call(httptest.NewRequest("GET", "/", nil)); problem.Of(err) != problem.Of(want) {
			t.Errorf("%v arrives as %v", want, err)
		}
	}
	h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
		return &actor.FaultError{ID: "0123"}
	}
	var fault *actor.FaultError
	if _, err := h.call(httptest.NewRequest("GET", "/", nil)); !errors.As(err, &fault) || fault.ID != "0123" {
		t.Errorf("a fault arrives as %v, want its ID", err)
	}
}

func TestForwardedUpgrade(t *testing.T) {
	h := newHop(t)
	socket := record.NewSocketID(7, 9)
	h.there.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, got actor.SocketID) error {
		if got != socket || r.Header.Get("Upgrade") != "websocket" || r.Header.Get("Connection") != "Upgrade" {
			t.Errorf("the owner saw socket %v, header %v", got, r.Header)
		}
		w.Header().Set("Sec-Websocket-Protocol", "chat")
		w.WriteHeader(http.StatusSwitchingProtocols)
		return nil
	}
	id, _ := h.here.ids.Named("x")
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Upgrade", "websocket")
	r.Header.Set("Connection", "Upgrade")
	a := &httpio.StatusWriter{ResponseWriter: httptest.NewRecorder()}
	if err := h.router.Dispatch(a, r, record.Target{Class: "C", ID: id}, socket); err != nil {
		t.Fatal(err)
	}
	if !a.Upgraded || a.Header().Get("Sec-Websocket-Protocol") != "chat" {
		t.Errorf("switched %v, header %v, want true and the protocol", a.Upgraded, a.Header())
	}
}

func TestForwardEndsWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		left := make(chan struct{})
		h.there.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			<-r.Context().Done()
			close(left)
			return nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if _, err := h.call(httptest.NewRequestWithContext(ctx, "GET", "/", nil)); !errors.Is(err, actor.ErrCallerLeft) {
			t.Errorf("call of a client that left = %v, want ErrCallerLeft", err)
		}
		<-left
	})
}
