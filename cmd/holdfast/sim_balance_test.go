package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/cluster/group"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/client"
)

// balancedCluster is a simulated cluster that counts how its shards get their owners.
type balancedCluster struct {
	*clustersim.Cluster

	t                    *testing.T
	elections, handovers atomic.Int64
	clients              sync.WaitGroup
	ctx                  context.Context //nolint:containedctx // ends the clients

	mu     sync.Mutex               // guards the following field
	worked map[string]time.Duration // by node, as the objects see it
}

// runBalanced runs a test on a cluster of the given size, which has formed.
func runBalanced(t *testing.T, nodes, shards int, configure func(*holdfast.ClusterConfig), test func(c *balancedCluster)) {
	t.Helper()
	if testing.Short() {
		t.Skip("simulates up to an hour")
	}
	clustersim.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := &balancedCluster{t: t, ctx: ctx, worked: make(map[string]time.Duration)}
		c.Cluster = clustersim.New(t, 1, func(node string, config *holdfast.Config) {
			c.configure(node, config)
			if configure != nil {
				configure(config.Cluster)
			}
		})
		c.Shards, c.Heartbeat = shards, 30*time.Second // a long timeout makes an hour cheap
		defer c.Close()
		defer c.clients.Wait()
		defer cancel()
		if err := c.Form(clustersim.Letters(nodes)...); err != nil {
			t.Fatal(err)
		}
		test(c)
	})
}

func (c *balancedCluster) configure(node string, config *holdfast.Config) {
	config.Log = slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelError})).With("node", node)
	config.Limits.IdleTimeout = time.Minute
	// The handler of Busy takes the time in its path, without yielding.
	busy := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		work, _ := time.ParseDuration(r.URL.Path[1:])
		time.Sleep(work)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.worked[node] += work
	})
	config.Classes = map[string]actor.Class{
		"Busy": {New: func(context.Context, actor.State) (http.Handler, error) { return busy, nil }}, "Room": {New: newRoom},
		"Pinned": {New: func(_ context.Context, s actor.State) (http.Handler, error) {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = s.AcceptSocket(w, r, actor.SocketOptions{NoHibernate: true})
			}), nil
		}},
	}
	internalnode.ExtrasOf(&config.Internal).Cluster = func(config *cluster.Config) {
		began := config.Events.OwnershipBegan
		config.Events.OwnershipBegan = func(shard placement.ShardID, cause group.OwnershipStartCause) {
			began(shard, cause)
			if cause == group.StartElected {
				c.elections.Add(1)
			} else {
				c.handovers.Add(1)
			}
		}
	}
}

func (c *balancedCluster) grow(nodes int) {
	c.t.Helper()
	all := clustersim.Letters(nodes)
	for _, name := range all[len(c.Names()):] {
		c.Add(name, 0, "a", "b").Start()
	}
	if err := c.Eventually("the rebalance", 10*time.Minute, func() error { return c.Settled(all...) }); err != nil {
		c.t.Fatal(err)
	}
}

// objectOn returns the name of an object of class Busy on a shard.
func (c *balancedCluster) objectOn(shard placement.ShardID) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint("room-", i); placement.ShardOf(c.Any().Object("Busy", name).ID(), c.Shards) == shard {
			return name
		}
	}
}

// load keeps an object busy for the given share of the time, through a node that must stay up.
// Requests are rare and slow, which makes an hour cheap to simulate.
func (c *balancedCluster) load(through, object string, share float64) {
	const meanWork = 150 * time.Millisecond // a handler that takes 250 ms causes a write
	interval := time.Duration(float64(meanWork) / share)
	random, url, web := rand.New(rand.NewPCG(c.Random.Uint64(), 0)), c.Node(through).URL()+"/objects/Busy/"+object+"/", c.Client()
	c.clients.Go(func() {
		for next := time.Now(); retry.Sleep(c.ctx, time.Until(next)); next = next.Add(interval) {
			work := time.Duration((0.5 + random.Float64()) * float64(meanWork))
			request, _ := http.NewRequestWithContext(context.WithoutCancel(c.ctx), http.MethodGet, url+work.Round(time.Microsecond).String(), nil)
			response, err := web.Do(request)
			if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
				c.t.Errorf("request to %s: %v, %v", object, response, err)
				return
			}
		}
	})
}

// skew puts 80% of a load on the shards that a node owns.
func (c *balancedCluster) skew(busy, through string, total float64) {
	shards := make(map[bool][]placement.ShardID)
	for shard := range placement.ShardID(c.Shards) {
		owned := c.OwnerOf(shard) == busy
		shards[owned] = append(shards[owned], shard)
	}
	for owned, share := range map[bool]float64{true: 0.8, false: 0.2} {
		for _, shard := range shards[owned] {
			c.load(through, c.objectOn(shard), total*share/float64(len(shards[owned])))
		}
	}
}

// workRatio waits, and returns the work of the busiest node in that time, as a multiple of the mean.
func (c *balancedCluster) workRatio(d time.Duration) float64 {
	c.mu.Lock()
	clear(c.worked)
	c.mu.Unlock()
	time.Sleep(d)
	c.mu.Lock()
	defer c.mu.Unlock()
	return peakRatio(c.worked, len(c.Names()))
}

func peakRatio[N ~int | ~int64](byNode map[string]N, nodes int) float64 {
	var sum N
	for _, n := range byNode {
		sum += n
	}
	return float64(slices.Max(slices.Collect(maps.Values(byNode)))) * float64(nodes) / float64(sum)
}

func (c *balancedCluster) controlLeader() string {
	return c.Node(c.Up()[0]).Internals().Cluster.Status().ControlLeader
}

// other returns a node that is none of the given ones.
func (c *balancedCluster) other(than ...string) string {
	return slices.DeleteFunc(c.Names(), func(name string) bool { return slices.Contains(than, name) })[0]
}

func (c *balancedCluster) overview() cluster.Overview {
	return c.Node(c.Up()[0]).Internals().Cluster.Overview(c.ctx)
}

func (c *balancedCluster) preferredOwners() (owners []placement.NodeID) {
	for _, shard := range c.overview().Shards {
		owners = append(owners, shard.Wanted[0])
	}
	return owners
}

func TestOwnershipFollowsLoad(t *testing.T) {
	for _, size := range []struct{ nodes, shards int }{{3, 16}, {6, 32}} {
		t.Run(fmt.Sprint(size.nodes, " nodes"), func(t *testing.T) {
			if size.nodes > 3 && !*days {
				t.Skip("slow; run make sim")
			}
			runBalanced(t, size.nodes, size.shards, nil, func(c *balancedCluster) {
				leader := c.controlLeader()
				c.skew("b", c.other(leader), 0.13*float64(size.nodes))
				elections, handovers := c.elections.Load(), c.handovers.Load()
				before := c.workRatio(80 * time.Second)
				if n := c.handovers.Load() - handovers; n > 0 || before < 0.7*float64(size.nodes) {
					c.t.Fatalf("in the first 80 s, %d shards moved and the busiest node had %.2f times the mean", n, before)
				}
				time.Sleep(4 * time.Minute)
				settled := c.handovers.Load()
				after := c.workRatio(time.Hour)
				c.t.Logf("%d handovers took the busiest node from %.2f to %.2f times the mean", settled-handovers, before, after)
				if after > 1.3 {
					c.t.Errorf("the busiest node has %.2f times the mean, want at most 1.3", after)
				}
				if moved, elected := c.handovers.Load()-settled, c.elections.Load()-elections; moved > 0 || elected > 0 {
					c.t.Errorf("%d handovers in the next hour and %d elections, want none", moved, elected)
				}

				want := c.preferredOwners()
				_ = c.Node(leader).Shutdown() // gossip is as slow as the heartbeat, so leaving it can outlast the timeout
				time.Sleep(time.Minute)
				c.Node(leader).Start()
				time.Sleep(time.Minute)
				if got := c.preferredOwners(); !slices.Equal(got, want) || c.controlLeader() == leader {
					c.t.Errorf("preferred owners under control leader %s = %v, want %v as under %s", c.controlLeader(), got, want, leader)
				}
			})
		})
	}
}

// A new node changes all preferred owners, which must not concentrate the load again.
func TestGrowthKeepsLoadBalanced(t *testing.T) {
	runBalanced(t, 3, 32, nil, func(c *balancedCluster) {
		c.skew("b", "a", 1.2)
		time.Sleep(4 * time.Minute)
		c.grow(4)
		if got := c.workRatio(20 * time.Second); got > 1.4 { // 1.3, and the noise of so short a time
			c.t.Errorf("right after the rebalance, the busiest node has %.2f times the mean", got)
		}
	})
}

func TestOwnershipIgnoresLoad(t *testing.T) {
	for name, test := range map[string]struct {
		load     float64
		disabled bool
	}{"nearly idle": {0.1, false}, "disabled": {0.4, true}} {
		t.Run(name, func(t *testing.T) {
			runBalanced(t, 3, 16, func(c *holdfast.ClusterConfig) { c.NoShardBalancing = test.disabled }, func(c *balancedCluster) {
				c.skew("b", "a", test.load)
				before := c.handovers.Load()
				time.Sleep(5 * time.Minute)
				if n := c.handovers.Load() - before; n > 0 {
					c.t.Errorf("%d handovers, want none", n)
				}
			})
		})
	}
}

func TestHotObjectIsReported(t *testing.T) {
	runBalanced(t, 3, 8, nil, func(c *balancedCluster) {
		hot, owner := c.objectOn(0), c.OwnerOf(0)
		c.load("a", hot, 0.3)
		for shard := range placement.ShardID(c.Shards - 1) {
			c.load("a", c.objectOn(shard+1), 0.015)
		}
		time.Sleep(5 * time.Minute)
		before := c.handovers.Load()
		time.Sleep(12 * time.Minute) // longer than a moved shard rests
		if n := c.handovers.Load() - before; n > 0 || c.OwnerOf(0) != owner {
			c.t.Errorf("%d late handovers, and the hot object has moved from %s to %s; want no change", n, owner, c.OwnerOf(0))
		}
		o := c.overview()
		if len(o.Busy) != 1 || string(o.Busy[0].Node) != owner || o.Busy[0].Object != "Busy/"+hot || o.Busy[0].Ratio < 2 {
			c.t.Errorf("busy nodes = %+v, want %s with Busy/%s and a ratio above 2", o.Busy, owner, hot)
		}
		for _, node := range o.Nodes {
			if string(node.Name) == owner && *node.Owned != 1 {
				c.t.Errorf("%s owns %d shards, want only that of the hot object", owner, *node.Owned)
			}
		}
	})
}

const (
	balancedRooms    = 30
	balancedSessions = 8 * balancedRooms
	balancedPlain    = 12 // on node a
)

// chatters are the clients of a test of socket balancing.
type chatters struct {
	*balancedCluster

	sockets  []*client.Socket
	connects atomic.Int64 // of sessions
	sent     int          // by each session
	received [balancedSessions]atomic.Int64
}

// connect opens the sessions through a load balancer, which is given the number of the client, and the
// plain sockets. No client may lose a message or its session, and no plain socket may be closed.
func (c *balancedCluster) connect(balancer func(client int) (node string)) *chatters {
	all := &chatters{balancedCluster: c}
	for i := range balancedSessions {
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			all.connects.Add(1)
			return c.Dial(ctx, network, balancer(i)+":80")
		}
		user, err := client.New(client.Config{Endpoints: []string{"http://a:80"}, Transport: &http.Transport{DialContext: dial}})
		if err != nil {
			c.t.Fatal(err)
		}
		options := client.SocketOptions{Path: fmt.Sprint("/?as=", i), Heartbeat: time.Minute}
		socket := user.Object("Room", fmt.Sprint(i%balancedRooms)).Connect(options)
		all.sockets = append(all.sockets, socket)
		c.clients.Go(func() {
			all.receive(i, socket)
			_ = socket.Close(context.Background())
		})
	}
	for i := range balancedPlain {
		url := fmt.Sprintf("ws://a:80/objects/Room/plain?as=%d", i)
		if i%2 == 0 { // a session key alone does not protect the messages in flight
			url += fmt.Sprint("&holdfast-session=the-session-key-of-client-", i)
		}
		socket, response, err := (&websocket.Dialer{NetDialContext: c.Dial}).DialContext(c.ctx, url, nil)
		if err != nil {
			c.t.Fatal(err)
		}
		_ = response.Body.Close()
		context.AfterFunc(c.ctx, func() { _ = socket.Close() })
		c.clients.Go(func() {
			for err == nil {
				_, _, err = socket.ReadMessage()
			}
			if c.ctx.Err() == nil {
				c.t.Errorf("a plain socket was closed: %v", err)
			}
		})
	}
	time.Sleep(10 * time.Second)
	return all
}

// receive checks that a session gets the messages of its room exactly once and in order.
func (c *chatters) receive(i int, socket *client.Socket) {
	for {
		m, err := socket.Receive(c.ctx)
		switch text := string(m.Data); {
		case c.ctx.Err() != nil:
			return
		case err == nil && text == "at 0":
		case err != nil || !strings.HasPrefix(text, fmt.Sprint(c.received[i].Add(1), " ")):
			c.t.Errorf("session %d received %q, %v; want message %d", i, text, err, c.received[i].Load())
			return
		}
	}
}

// chat has each session send a message every 8 s, so that each room has one per second. It then checks
// that all have arrived.
func (c *chatters) chat(d time.Duration) {
	const interval = 8 * time.Second
	for range d / interval {
		for _, socket := range c.sockets {
			time.Sleep(interval / balancedSessions)
			if err := socket.Send(c.ctx, actor.Message{Kind: actor.Text, Data: []byte("hello")}); err != nil {
				c.t.Fatal(err)
			}
		}
		c.sent++
	}
	time.Sleep(10 * time.Second)
	var errs []error
	for i := range c.received {
		if got, want := c.received[i].Load(), int64(c.sent*balancedSessions/balancedRooms); got != want {
			errs = append(errs, fmt.Errorf("session %d has received %d messages, want %d", i, got, want))
		}
	}
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

// metric returns a metric's value by node.
func (c *balancedCluster) metric(sample string) map[string]int {
	values, web := make(map[string]int), c.Client()
	for _, name := range c.Names() {
		values[name] = int(scrapeOf(c.t, web, c.Node(name).AdminURL()).value(c.t, sample))
	}
	return values
}

func TestSocketsSpreadToNewNodes(t *testing.T) {
	runBalanced(t, 3, 8, nil, func(c *balancedCluster) {
		var backends, turn atomic.Int64
		backends.Store(3)
		clients := c.connect(func(int) string { return clustersim.Letters(6)[turn.Add(1)%backends.Load()] })
		c.grow(6)
		backends.Store(6)
		for range 4 {
			before := clients.connects.Load()
			clients.chat(48 * time.Second)
			if n := clients.connects.Load() - before; n > (balancedSessions+balancedPlain)*60/100 {
				c.t.Errorf("%d sessions moved in a minute, want at most 1%% per second", n)
			}
		}
		sockets, connects := c.metric(`sockets{class="Room"}`), clients.connects.Load()
		c.t.Logf("%d moves led to %v", connects-balancedSessions, sockets)
		if ratio := peakRatio(sockets, 6); ratio > 1.3 {
			c.t.Errorf("sockets = %v: the highest count is %.2f times the mean, want at most 1.3", sockets, ratio)
		}
		moved := 0
		for _, n := range c.metric("sessions_moved_total") {
			moved += n
		}
		if want := int(connects) - balancedSessions; moved != want {
			c.t.Errorf("sessions_moved_total = %d, want %d", moved, want)
		}
		time.Sleep(10 * time.Minute)
		if n := clients.connects.Load() - connects; n > 0 {
			c.t.Errorf("%d sessions moved in the next ten minutes, want none", n)
		}
	})
}

func TestSocketsBehindStickyLoadBalancer(t *testing.T) {
	if !*days {
		t.Skip("slow; run make sim")
	}
	runBalanced(t, 3, 8, nil, func(c *balancedCluster) {
		clients := c.connect(func(client int) string { return clustersim.Letters(3)[client%3] })
		c.grow(6)
		clients.chat(3 * time.Minute)
		first := clients.connects.Load() - balancedSessions
		if first == 0 || first > balancedSessions/2 {
			c.t.Errorf("%d sessions moved, want one attempt of about 32 on each of three nodes", first)
		}
		time.Sleep(20 * time.Minute) // one more attempt; the third is due later
		if total := clients.connects.Load() - balancedSessions; total > 2*first {
			c.t.Errorf("%d sessions moved in all, want at most %d", total, 2*first)
		}
	})
}

// A socket that cannot hibernate cannot be resumed either, so moving it would reset its session.
func TestUnresumableSocketsStay(t *testing.T) {
	runBalanced(t, 3, 4, nil, func(c *balancedCluster) {
		user, err := client.New(client.Config{Endpoints: []string{"http://a:80"}, Transport: &http.Transport{DialContext: c.Dial}})
		if err != nil {
			c.t.Fatal(err)
		}
		for range 40 {
			socket := user.Object("Pinned", "room").Connect(client.SocketOptions{Heartbeat: time.Minute})
			defer socket.Close(context.Background())
		}
		time.Sleep(3 * time.Minute)
		if open, moved := c.metric(`sockets{class="Pinned"}`)["a"], c.metric("sessions_moved_total")["a"]; open != 40 || moved != 0 {
			c.t.Errorf("%d sockets are open and %d were moved, want 40 and 0", open, moved)
		}
	})
}

func TestSocketBalancingDisabled(t *testing.T) {
	runBalanced(t, 3, 4, func(c *holdfast.ClusterConfig) { c.NoSocketBalancing = true }, func(c *balancedCluster) {
		clients := c.connect(func(int) string { return "a" })
		time.Sleep(3 * time.Minute)
		if n := clients.connects.Load() - balancedSessions; n > 0 {
			c.t.Errorf("%d sessions moved, want none", n)
		}
	})
}
