package holdfast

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
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/actor"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestHostNodeName(t *testing.T) {
	if name := hostNodeName(); name == "" || checkName(name) != nil {
		t.Errorf("hostNodeName() = %q, want a valid name", name)
	}
}

// echo responds with a summary of the request. /abort aborts the response, and /stream writes more
// than the buffers hold.
func echo(_ context.Context, state actor.State) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Name", state.Name())
		switch r.URL.Path {
		case "/abort":
			_, _ = w.Write(make([]byte, 256<<10))
			panic(http.ErrAbortHandler)
		case "/stream":
			for range 256 {
				if _, err := w.Write(make([]byte, 64<<10)); err != nil {
					return
				}
			}
		}
		w.WriteHeader(http.StatusAccepted)
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s %s %s", r.Method, r.URL.RequestURI(), r.Header.Get("X-Ask"), body)
	}), nil
}

func startEcho(t *testing.T, change func(*Config)) *Node {
	t.Helper()
	c := Config{Dir: t.TempDir(), Classes: map[string]actor.Class{"Echo": {New: echo}}, Shards: 4, Log: slog.New(slog.DiscardHandler)}
	if change != nil {
		change(&c)
	}
	node, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
	})
	return node
}

func newRequest(t *testing.T, method, path, body string) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://object"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Ask", "please")
	return r
}

func TestObjectDo(t *testing.T) {
	node := startEcho(t, nil)
	o := node.Object("Echo", "a")
	for _, same := range []*Object{o, node.ObjectByID("Echo", o.ID().String())} {
		resp, err := same.Do(t.Context(), newRequest(t, "PUT", "/x/y?z=1", "body"))
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if want := "PUT /x/y?z=1 please body"; err != nil || string(text) != want || resp.StatusCode != http.StatusAccepted ||
			resp.Header.Get("X-Name") == "" && same == o {
			t.Errorf("Do = %d %q, %v, want 202 %q", resp.StatusCode, text, err, want)
		}
		resp.Body.Close()
	}
	if a, b := node.NewObject("Echo").ID(), node.NewObject("Echo").ID(); a == b || a == (actor.ID{}) {
		t.Errorf("two new objects have the IDs %v and %v", a, b)
	}
	if _, err := node.Object("Nobody", "a").Do(t.Context(), newRequest(t, "GET", "/", "")); !errors.Is(err, actor.ErrUnknownClass) {
		t.Errorf("Do of an unknown class = %v, want %v", err, actor.ErrUnknownClass)
	}
	if _, err := node.ObjectByID("Echo", "12").Do(t.Context(), newRequest(t, "GET", "/", "")); !errors.Is(err, actor.ErrBadID) {
		t.Errorf("Do by a bad ID = %v, want %v", err, actor.ErrBadID)
	}
}

func TestObjectDoUnknownBodyLength(t *testing.T) {
	r := newRequest(t, "PUT", "/a", "")
	r.Body, r.ContentLength = io.NopCloser(strings.NewReader("hello")), 0
	response, err := startEcho(t, nil).Object("Echo", "ada").Do(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || string(body) != "PUT /a please hello" {
		t.Errorf("the object was asked %q, %v", body, err)
	}
}

// An aborted response is an error, and an unread response does not block shutdown.
func TestObjectDoAbortedResponse(t *testing.T) {
	node := startEcho(t, func(c *Config) { c.Limits.StopTimeout = -1 })
	resp, err := node.Object("Echo", "a").Do(t.Context(), newRequest(t, "GET", "/abort", ""))
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
	}
	if err == nil {
		t.Error("reading an aborted response succeeded, want an error")
	}
	for _, leave := range []bool{true, false} {
		resp, err = node.Object("Echo", fmt.Sprint(leave)).Do(t.Context(), newRequest(t, "GET", "/stream", ""))
		if err != nil {
			t.Fatal(err)
		}
		if leave {
			resp.Body.Close()
		}
	}
}

// A canceled request has an unknown outcome.
func TestObjectDoCanceled(t *testing.T) {
	started, done := make(chan struct{}), make(chan struct{})
	wait := func(context.Context, actor.State) (http.Handler, error) {
		return http.HandlerFunc(func(http.ResponseWriter, *http.Request) { close(started); <-done }), nil
	}
	node := startEcho(t, func(c *Config) { c.Classes["Wait"] = actor.Class{New: wait} })
	defer close(done)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-started; cancel() }()
	if resp, err := node.Object("Wait", "a").Do(ctx,
		newRequest(t, "POST", "/", "")); !errors.Is(err, actor.ErrOutcomeUnknown) || !errors.Is(err, context.Canceled) {
		t.Errorf("canceled Do = %v, %v, want %v and %v", resp, err, actor.ErrOutcomeUnknown, context.Canceled)
	}
}

// A stalled request body blocks neither a canceled caller nor shutdown.
func TestObjectDoStalledBody(t *testing.T) {
	node := startEcho(t, nil)
	body, rest := io.Pipe()
	r := newRequest(t, "POST", "/", "")
	r.Body, r.ContentLength = body, 100
	ctx, cancel := context.WithCancel(t.Context())
	go func() { _, _ = rest.Write([]byte("x")); cancel() }()
	rescue := time.AfterFunc(10*time.Second, func() { _ = rest.Close() })
	resp, err := node.Object("Echo", "a").Do(ctx, r)
	if !rescue.Stop() || err == nil {
		t.Errorf("Do = %v, %v, want an error at the end of its context", resp, err)
	}
}

// A node can use the embedding program's HTTP server and metrics registry.
func TestMounted(t *testing.T) {
	registry := prometheus.NewRegistry()
	node := startEcho(t, func(c *Config) { c.Metrics = registry })
	mux := http.NewServeMux()
	mux.Handle("/objects/", node.Handler())
	server := httptest.NewServer(mux)
	defer server.Close()
	resp, err := server.Client().Post(server.URL+"/objects/Echo/a/b", "text/plain", bytes.NewReader([]byte("hi")))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.HasPrefix(string(text),
		"POST /b") || !strings.HasSuffix(string(text), " hi") {
		t.Errorf("response = %q, %v", text, err)
	}
	families, err := registry.Gather()
	if err != nil || len(families) < 50 {
		t.Errorf("the program's registry has %d metrics, %v, want those of the node", len(families), err)
	}
	// DNS rebinding protection also applies to a mounted handler.
	r := newRequest(t, "GET", "/", "")
	r.URL.Host, r.URL.Path, r.Host = strings.TrimPrefix(server.URL, "http://"), "/objects/Echo/a/", "evil.example"
	if resp, err := server.Client().Do(r); err != nil || resp.StatusCode != http.StatusMisdirectedRequest {
		t.Errorf("a request for another host = %v, %v, want %d", resp, err, http.StatusMisdirectedRequest)
	} else {
		resp.Body.Close()
	}
	if err := node.Close(); err != nil {
		t.Error(err) // cleanup closes the node a second time
	}
	startEcho(t, func(c *Config) { c.Metrics = registry }) // the registry is reusable
	if node.HTTPAddr() != nil || node.AdminAddr() != nil {
		t.Error("a node without addresses is listening")
	}
}

// Start reports every invalid field and closes the supplied listeners.
func TestStartInvalidConfig(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, err = Start(t.Context(), Config{
		HTTPAddr: "nowhere", Shards: 33, Limits: Limits{Objects: -1}, Cluster: &ClusterConfig{}, AdminToken: "short",
		Platform: Platform{AdminListener: l},
	})
	for _, field := range []string{"Classes", "HTTPAddr", "Shards", "Limits.Objects", "Cluster.Key", "AdminToken"} {
		if err == nil || !strings.Contains(err.Error(), "Config."+field+" ") {
			t.Errorf("Start() = %v, want an error for %s", err, field)
		}
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept() after a start that failed = %v, want %v", err, net.ErrClosed)
	}
}

func TestObjectStartKeepsTheOrder(t *testing.T) {
	var order []string // guarded by the object's gate
	class := actor.Class{New: func(context.Context, actor.State) (http.Handler, error) {
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { order = append(order, r.URL.Path) }), nil
	}}
	node := startEcho(t, func(c *Config) { c.Classes = map[string]actor.Class{"Echo": class} })
	o := node.Object("Echo", "a")
	var calls sync.WaitGroup
	var want []string
	for i := range 100 {
		path := fmt.Sprintf("/%d", i)
		want = append(want, path)
		calls.Add(1)
		if err := o.Start(t.Context(), newRequest(t, "GET", path, ""), func(resp *http.Response, err error) {
			defer calls.Done()
			if err != nil {
				t.Error(err)
				return
			}
			_ = resp.Body.Close()
		}); err != nil {
			t.Fatal(err)
		}
	}
	calls.Wait()
	if !slices.Equal(order, want) {
		t.Errorf("calls were admitted in the order %v", order)
	}
}

// echoSocket accepts WebSockets and echoes their messages.
type echoSocket struct{ state actor.State }

func (p *echoSocket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := p.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (p *echoSocket) SocketMessage(ctx context.Context, socket actor.Socket, m actor.Message) error {
	return socket.SendText(ctx, p.state.Name()+" heard "+string(m.Data))
}

func TestRouteForwardsWebSocket(t *testing.T) {
	var node *Node
	program := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		resp, err := node.Object("Parrot", "polly").Do(r.Context(), r)
		if err != nil {
			t.Errorf("Do = %v", err)
			return
		}
		defer resp.Body.Close()
		w.WriteHeader(resp.StatusCode)
	})
	node = startEcho(t, func(c *Config) {
		c.Classes = map[string]actor.Class{"Parrot": {New: func(_ context.Context, s actor.State) (http.Handler, error) {
			return &echoSocket{s}, nil
		}}}
		c.HTTP.Route = func(r *http.Request) http.Handler {
			if r.URL.Path != "/chat" {
				return nil
			}
			return program
		}
	})
	public := httptest.NewServer(node.Handler())
	defer public.Close()
	conn, resp, err := websocket.DefaultDialer.DialContext(t.Context(), "ws"+strings.TrimPrefix(public.URL, "http")+"/chat", nil)
	if err != nil {
		t.Fatalf("Dial = %v, %v", resp, err)
	}
	defer conn.Close()
	if err := conn.WriteMessage(websocket.TextMessage, []byte("hello")); err != nil {
		t.Fatal(err)
	}
	if _, got, err := conn.ReadMessage(); string(got) != "polly heard hello" {
		t.Errorf("the client got %q, %v", got, err)
	}
	plain, err := http.Get(public.URL + "/chat") // not an upgrade, so there is no socket to forward
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Body.Close()
	if plain.StatusCode != http.StatusBadRequest {
		t.Errorf("status of a plain request = %d, want the object's 400", plain.StatusCode)
	}
}
