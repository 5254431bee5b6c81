package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/feeds"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/client"
)

var (
	subscribers       = flag.Int("subscribers", 300, "subscribers of the channel in TestLargeChannel")
	audienceEndpoints = flag.String("audience-endpoints", "", "makes TestAudienceProcess serve an audience of these nodes")
)

const (
	firstSubscribers = 100
	socketsPerObject = 20
	handshakes       = "holdfast_sockets_opened_total"
	// membersPerWatcher keeps the test's clients, which share its machine, from spending it all on decoding presence.
	membersPerWatcher = 100
	// audiencePerProcess stays below the usual limits on open files and on ports.
	audiencePerProcess = 12_000
)

// audience is a number of library clients that are subscribed to the room "large".
type audience struct {
	endpoints []string
	transport *http.Transport
	readers   sync.WaitGroup
	members   []*audienceMember
	problem   atomic.Pointer[string] // the first
}

type audienceMember struct {
	socket        *client.Socket
	offset, count atomic.Int64 // of the last publication and presence; -1 before the first presence, or without one
}

// audienceRequest adds the members numbered from First up to End, and asks for the status.
type audienceRequest struct{ First, End int }

// audienceStatus holds the distinct offsets and presence counts that members have got last.
type audienceStatus struct {
	Offsets, Counts []int64
	Problem         string
}

func (a *audience) do(r audienceRequest) (s audienceStatus) {
	connecting := make(chan struct{}, 200)
	for i := r.First; i < r.End; i++ {
		select {
		case connecting <- struct{}{}:
		case <-time.After(time.Minute):
			return audienceStatus{Problem: fmt.Sprintf("member %d is not subscribed: %+v", i, a.members[len(a.members)-1].socket.Status())}
		}
		first := i % len(a.endpoints)
		c, _ := client.New(client.Config{Endpoints: slices.Concat(a.endpoints[first:], a.endpoints[:first]), Transport: a.transport})
		m, path := new(audienceMember), "?room=large"
		if m.count.Store(-1); i%membersPerWatcher == 0 {
			path += "&watch"
		}
		m.socket = c.Object(feeds.ClassName, fmt.Sprint(i/socketsPerObject)).Connect(client.SocketOptions{Path: path, Heartbeat: time.Minute})
		a.members = append(a.members, m)
		a.readers.Go(func() { a.read(m, sync.OnceFunc(func() { <-connecting })) })
	}
	for _, m := range a.members {
		s.Offsets = append(s.Offsets, m.offset.Load())
		if count := m.count.Load(); count >= 0 {
			s.Counts = append(s.Counts, count)
		}
	}
	if problem := a.problem.Load(); problem != nil {
		s.Problem = *problem
	}
	return s.merge(audienceStatus{})
}

func (s audienceStatus) merge(other audienceStatus) audienceStatus {
	distinct := func(a, b []int64) []int64 { return slices.Compact(slices.Sorted(slices.Values(append(a, b...)))) }
	return audienceStatus{distinct(s.Offsets, other.Offsets), distinct(s.Counts, other.Counts), s.Problem + other.Problem}
}

func (a *audience) read(m *audienceMember, connected func()) {
	for {
		e, err := m.socket.ReceiveEvent(context.Background())
		connected()
		switch {
		case err != nil, e.Kind == client.EventGap, e.Kind == client.EventUnsubscribed:
			a.problem.CompareAndSwap(nil, new(fmt.Sprintf("after offset %d: %s %v", m.offset.Load(), e.Kind, err)))
			return
		case e.Kind == client.EventPresence:
			m.count.Store(int64(e.Presence.Count))
		case e.Kind == client.EventPublication:
			if want := fmt.Sprint(m.offset.Add(1)); fmt.Sprint(e.Offset) != want || string(e.Message.Data) != want {
				a.problem.CompareAndSwap(nil, new(fmt.Sprintf("got publication %d %s, want %s", e.Offset, e.Message.Data, want)))
			}
		}
	}
}

func (a *audience) close() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	for _, m := range a.members {
		a.readers.Go(func() { _ = m.socket.Close(ended) }) // they have sent nothing
	}
	a.readers.Wait()
}

// TestAudienceProcess is not a test, but the child process of TestLargeChannel.
func TestAudienceProcess(t *testing.T) {
	if *audienceEndpoints == "" {
		t.Skip("runs only as a child process")
	}
	// From one address, the kernel would search ever longer for a free port, at the expense of the nodes.
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		from := &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+rand.IntN(250)))}
		return (&net.Dialer{LocalAddr: from}).DialContext(ctx, network, address)
	}
	a := &audience{endpoints: strings.Split(*audienceEndpoints, ","), transport: &http.Transport{DialContext: dial}}
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var r audienceRequest
		if in.Decode(&r) != nil || out.Encode(a.do(r)) != nil {
			return
		}
	}
}

func startAudienceProcess(t *testing.T, endpoints []string) func(audienceRequest) audienceStatus {
	t.Helper()
	// Real clients have processors of their own, and cannot make the nodes miss heartbeats.
	child := exec.CommandContext(t.Context(), "nice", "-n", "10", os.Args[0], "-test.run=^TestAudienceProcess$",
		"-audience-endpoints="+strings.Join(endpoints, ","))
	stdin, _ := child.StdinPipe()
	stdout, _ := child.StdoutPipe()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { child.Wait() })
	in, out := json.NewDecoder(stdout), json.NewEncoder(stdin)
	return func(r audienceRequest) (s audienceStatus) {
		if err := errors.Join(out.Encode(r), in.Decode(&s)); err != nil {
			t.Fatal(err)
		}
		return s
	}
}

// largeChannel is a cluster of three nodes, simulated or not, with an audience.
type largeChannel struct {
	t         *testing.T
	transport *http.Transport
	endpoints []string
	admin     []string
	audiences []func(audienceRequest) audienceStatus // each takes an equal share of the members
	kill      func(node int)
	start     func(node int)

	room            client.Object
	members, offset int
}

func (c *largeChannel) get(url string) string {
	c.t.Helper()
	response, err := (&http.Client{Transport: c.transport}).Get(url)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// metric returns the sum of a node's series whose names begin with prefix.
func (c *largeChannel) metric(node int, prefix string) (sum int) {
	c.t.Helper()
	found := false
	for line := range strings.Lines(c.get(c.admin[node] + "/metrics")) {
		if strings.HasPrefix(line, prefix) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			sum, found = sum+int(value), true
		}
	}
	if !found {
		c.t.Fatalf("there is no metric %s", prefix)
	}
	return sum
}

func (c *largeChannel) join(total int) {
	c.t.Helper()
	for i, a := range c.audiences {
		share := func(i int) int { return c.members + (total-c.members)*i/len(c.audiences) }
		if s := a(audienceRequest{share(i), share(i + 1)}); s.Problem != "" {
			c.t.Fatal(s.Problem)
		}
	}
	c.members = total
	c.converge("joining")
}

func (c *largeChannel) publish(n int) {
	c.t.Helper()
	for range n {
		c.offset++
		if _, err := actor.Invoke[actor.Position](c.t.Context(), c.room, string(feeds.Publish), fmt.Sprint(c.offset)); err != nil {
			c.t.Fatal(err)
		}
		retry.Sleep(c.t.Context(), 50*time.Millisecond)
	}
}

// converge waits until all members have all publications, and they and the room agree on the presence.
func (c *largeChannel) converge(after string) {
	c.t.Helper()
	for began := time.Now(); retry.Sleep(c.t.Context(), 500*time.Millisecond); {
		var s audienceStatus
		for _, a := range c.audiences {
			s = s.merge(a(audienceRequest{}))
		}
		p, err := actor.Invoke[actor.Presence](c.t.Context(), c.room, string(feeds.Presence), struct{}{})
		switch {
		case s.Problem != "" || time.Since(began) > 3*time.Minute:
			c.t.Fatalf("after %s, with %d members and %d publications: the room counts %d, %v; the members have %+v",
				after, c.members, c.offset, p.Count, err, s)
		case p.Count == c.members && slices.Equal(s.Offsets, []int64{int64(c.offset)}) && slices.Equal(s.Counts, []int64{int64(c.members)}):
			c.t.Logf("%d members have converged %v after %s", c.members, time.Since(began).Round(100*time.Millisecond), after)
			return
		}
	}
}

// cost returns the frames and commits that ten publications take, and the node that has made them.
func (c *largeChannel) cost() (frames, commits, owner int) {
	c.t.Helper()
	// The metrics cover all objects, so a measurement is void if a client has reconnected during it.
	opened := func() int { return c.metric(0, handshakes) + c.metric(1, handshakes) + c.metric(2, handshakes) }
	for range 3 {
		before := opened()
		if frames, commits, owner = c.measure(); opened() == before {
			break
		}
	}
	return frames, commits, owner
}

func (c *largeChannel) measure() (frames, commits, owner int) {
	c.t.Helper()
	count := func() (frames, commits [3]int) {
		for node := range frames {
			frames[node], commits[node] = c.metric(node, "holdfast_frames_total"), c.metric(node, "holdfast_commit_duration_seconds_count")
		}
		return frames, commits
	}
	framesBefore, commitsBefore := count()
	c.publish(10)
	c.converge("publishing")
	framesAfter, commitsAfter := count()
	for node := range framesAfter {
		frames, commits = frames+framesAfter[node]-framesBefore[node], commits+commitsAfter[node]-commitsBefore[node]
		if framesAfter[node] > framesBefore[node] {
			owner = node
		}
	}
	return frames, commits, owner
}

func (c *largeChannel) run() {
	t := c.t
	t.Helper()
	cluster, err := client.New(client.Config{Endpoints: c.endpoints, Transport: c.transport, Timeout: 2 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.CloseIdleConnections()
	c.room = cluster.Object(feeds.ClassName, "large")
	c.join(firstSubscribers)
	fewFrames, fewCommits, _ := c.cost()
	c.join(*subscribers)
	frames, commits, owner := c.cost()
	t.Logf("10 publications take %d frames and %d commits for %d subscribers, and %d and %d for %d",
		fewFrames, fewCommits, firstSubscribers, frames, commits, c.members)
	if frames != fewFrames || commits != fewCommits || frames != 3*commits {
		t.Error("want the same work for both, and one frame per node and commit")
	}

	c.kill(owner)
	c.publish(10)
	c.converge("the loss of the owner")
	c.start(owner)

	// The other nodes now have all sockets. Their copies of the history expire, so the storm has to load it.
	retry.Sleep(t.Context(), 35*time.Second)
	_, _, publisher := c.cost()
	gateway := (owner + 1) % 3
	if gateway == publisher {
		gateway = (owner + 2) % 3
	}
	const loads = "holdfast_channel_loads_total"
	survivors, before := []int{(gateway + 1) % 3, (gateway + 2) % 3}, make(map[int]int)
	for _, node := range survivors {
		before[node] = c.metric(node, loads)
	}
	moving := c.metric(gateway, "holdfast_channel_subscriptions")
	c.kill(gateway)
	c.publish(10)
	c.converge(fmt.Sprintf("the loss of a gateway with %d of them", moving))
	for _, node := range survivors {
		if n := c.metric(node, loads) - before[node]; n > 1 {
			t.Errorf("node %d has loaded the history %d times in the reconnect storm, want once at most", node, n)
		}
	}
}

// A channel's publisher does the same work for any number of subscribers. They miss nothing when its owner
// and then a gateway is killed, and presence converges.
func TestLargeChannel(t *testing.T) {
	t.Run("simulated", func(t *testing.T) {
		clustersim.Bubble(t, func(t *testing.T) {
			sim := clustersim.New(t, 1, func(_ string, config *holdfast.Config) {
				config.Classes, config.Log = map[string]actor.Class{feeds.ClassName: feeds.Class()}, slog.New(slog.DiscardHandler)
				config.Limits.IdleTimeout = time.Hour // an eviction can commit
				config.Limits.MemoryBytes, internalnode.ExtrasOf(&config.Internal).OpenFiles = 2<<30, 1<<20
			})
			defer sim.Close()
			names := clustersim.Letters(3)
			if err := sim.Form(names...); err != nil {
				t.Fatal(err)
			}
			c := &largeChannel{t: t, transport: &http.Transport{DialContext: sim.Dial}}
			for _, name := range names {
				c.endpoints, c.admin = append(c.endpoints, sim.Node(name).URL()), append(c.admin, sim.Node(name).AdminURL())
			}
			a := &audience{endpoints: c.endpoints, transport: c.transport}
			defer a.close()
			c.audiences = append(c.audiences, a.do)
			c.kill, c.start = func(node int) { sim.Node(names[node]).Kill() }, func(node int) { sim.Node(names[node]).Start() }
			c.run()
		})
	})
	t.Run("processes", func(t *testing.T) {
		if *subscribers <= actor.MaxSockets {
			t.Skip("run make large-channel")
		}
		nodes := prepareProcesses(t, 3, "--idle-timeout=1h")
		nodes.binary = buildTallyNode(t)
		nodes.startAll(t)
		defer func() {
			if t.Failed() {
				t.Log(nodes.logs(-1))
			}
		}()
		c := &largeChannel{t: t, transport: new(http.Transport)}
		for _, node := range nodes.nodes {
			c.endpoints, c.admin = append(c.endpoints, node.url), append(c.admin, node.adminURL)
		}
		for range *subscribers/audiencePerProcess + 1 {
			c.audiences = append(c.audiences, startAudienceProcess(t, c.endpoints))
		}
		c.kill, c.start = func(node int) { nodes.nodes[node].kill(t) }, func(node int) { nodes.start(t, node) }
		c.run()
	})
}
