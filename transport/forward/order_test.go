package forward

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// movingCluster has the caller on node a, and moves the callee between b and c. Writes have random
// delays.
type movingCluster struct {
	t     *testing.T
	rand  *rand.Rand
	nodes map[string]*movingNode

	mu      sync.Mutex // guards the following fields
	owner   string     // owner of the called object; empty if none
	number  uint64     // ownership epoch
	changed chan struct{}
	runs    []callExecution
}

type callExecution struct {
	ownership uint64
	call      int
}

type movingNode struct {
	*hosttest.Node
	name   string
	server *Server
	peers  *Client
}

type movingResolver struct {
	m    *movingCluster
	name string
	fix  actor.ID // the calling object
}

func (movingResolver) Replicas(actor.ID) []string { return nil }

func (r movingResolver) Owner(object actor.ID) (link.ShardOwner, bool, <-chan struct{}) {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	owner := r.m.owner
	if object == r.fix {
		owner = "a"
	}
	return link.ShardOwner{Node: owner, Local: owner == r.name}, owner != "", r.m.changed
}

// slowConn delays each write.
type slowConn struct {
	net.Conn
	delay func() time.Duration
}

func (c *slowConn) Write(p []byte) (int, error) {
	time.Sleep(c.delay())
	return c.Conn.Write(p)
}

// unorderedRouter is an injected bug: it drops the ordering information of calls.
type unorderedRouter struct{ *Router }

func (p unorderedRouter) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return p.Router.Dispatch(w, r.WithContext(bare{r.Context()}), target, socket)
}

type bare struct{ context.Context }

func (bare) Value(any) any { return nil }

func newMovingCluster(t *testing.T, seed uint64, broken bool) *movingCluster {
	t.Helper()
	m := &movingCluster{t: t, rand: rand.New(rand.NewPCG(seed, 1)), nodes: make(map[string]*movingNode), changed: make(chan struct{})}
	classes := map[string]actor.Class{
		"Asker":  {New: func(_ context.Context, s actor.State) (http.Handler, error) { return m.caller(s), nil }},
		"Callee": {New: func(context.Context, actor.State) (http.Handler, error) { return m.callee(), nil }},
	}
	for i, name := range []string{"a", "b", "c"} {
		n := &movingNode{name: name}
		network := new(hosttest.Network)
		n.Node = hosttest.New(t, host.Config{Classes: classes, Start: uint64(i * 100), Network: network})
		n.server = NewServer(ServerConfig{Local: n.Host, Log: slog.New(slog.DiscardHandler)})
		n.peers = NewClient(func(_ context.Context, node string) (net.Conn, error) {
			mine, theirs := net.Pipe()
			m.nodes[node].server.Accept(&slowConn{theirs, m.delay})
			return &slowConn{mine, m.delay}, nil
		}, nil)
		asker := n.Target("Asker", "a").ID
		router := NewRouter(Config{Local: n.Host, Resolver: movingResolver{m, name, asker}, Client: n.peers})
		network.Router = router
		if broken {
			network.Router = unorderedRouter{router}
		}
		n.Committer.SetOwned(func(id actor.ID) bool { return name == "a" && id == asker })
		m.nodes[name] = n
		t.Cleanup(func() {
			n.peers.Close()
			_ = n.server.Shutdown(context.Background())
		})
	}
	return m
}

func (m *movingCluster) delay() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(m.rand.IntN(3000)) * time.Microsecond
}

// move leaves the called object without an owner for a while, and then assigns it to the given
// node.
func (m *movingCluster) move(to string) {
	if from := m.nodes[m.setOwner("")]; from != nil {
		from.Committer.SetOwned(func(actor.ID) bool { return false })
		for shard := range uint32(4) {
			from.Host.Shards().SetOwnership(shard, 0)
		}
	}
	time.Sleep(m.delay())
	n := m.nodes[to]
	callee := n.Target("Callee", "x").ID
	n.Committer.SetOwnership(m.number + 2)
	n.Committer.SetOwned(func(id actor.ID) bool { return id == callee })
	m.setOwner(to)
}

func (m *movingCluster) setOwner(name string) (old string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old, m.owner = m.owner, name
	if name != "" {
		m.number += 2
	}
	close(m.changed)
	m.changed = make(chan struct{})
	return old
}

func (m *movingCluster) callee() http.Handler {
	return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		call, _ := strconv.Atoi(r.URL.Query().Get("n"))
		m.mu.Lock()
		defer m.mu.Unlock()
		m.runs = append(m.runs, callExecution{m.number, call})
	})
}

// caller sends groups of concurrent calls at random intervals.
func (m *movingCluster) caller(s actor.State) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		stub := s.Object("Callee", "x")
		var calls []actor.Call
		for n := range 60 {
			inner, _ := http.NewRequest("POST", fmt.Sprintf("/?n=%d", n), nil)
			call, err := stub.Start(r.Context(), inner)
			if err != nil {
				m.t.Error(err)
				return
			}
			calls = append(calls, call)
			if n%6 == 5 {
				_ = s.Outside(r.Context(), func(context.Context) error { time.Sleep(4 * m.delay()); return nil })
			}
		}
		for n, call := range calls {
			_, err := call.Response(r.Context())
			fmt.Fprintf(w, "%d:%v\n", n, err == nil)
			if err != nil && !errors.Is(err, actor.ErrOutcomeUnknown) && !errors.Is(err, actor.ErrNotOwner) {
				m.t.Errorf("call %d = %v", n, err)
			}
		}
	})
}

var errOrder = errors.New("calls of a stub passed each other")

// check verifies that successful calls took effect in order. Rejected attempts may have run
// earlier.
func (m *movingCluster) check(responses string) error {
	last := make(map[int]int) // index in m.runs of each call's last run
	for i, run := range m.runs {
		last[run.call] = i
	}
	before, responded := -1, 0
	for line := range strings.Lines(responses) {
		var n int
		var ok bool
		if _, err := fmt.Sscanf(line, "%d:%t", &n, &ok); err != nil {
			return err
		}
		if !ok {
			continue
		}
		at, ran := last[n]
		if !ran || at <= before {
			return fmt.Errorf("%w: call %d ran last at %d, one before it at %d: %v", errOrder, n, at, before, m.runs)
		}
		before = at
		responded++
	}
	if responded < 30 {
		return fmt.Errorf("only %d of 60 calls got a response", responded)
	}
	return nil
}

func TestStubsKeepTheirOrderWhileTheObjectMoves(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "without numbers": true} {
		t.Run(name, func(t *testing.T) {
			caught := 0
			for seed := range uint64(20) {
				synctest.Test(t, func(t *testing.T) {
					m := newMovingCluster(t, seed, broken)
					m.move("b")
					a := m.nodes["a"]
					call := a.StartCall(a.Target("Asker", "a"), "GET", "/", "")
					for i := 0; !call.Done() && i < 20; i++ {
						time.Sleep(5 * m.delay())
						m.move([]string{"c", "b"}[i%2])
					}
					_, responses, err := call.Wait()
					if err != nil {
						t.Fatal(err)
					}
					err = m.check(responses)
					if errors.Is(err, errOrder) {
						caught++
					}
					if err != nil && !broken {
						t.Errorf("seed %d: %v", seed, err)
					}
				})
			}
			if broken && caught == 0 {
				t.Error("the checker did not catch the injected bug")
			}
		})
	}
}
