package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/feeds"
	"github.com/holdfast-dev/holdfast/transport/client"
)

// channelCluster has three nodes with the classes ChaosFeed and Seat.
type channelCluster struct {
	*clustersim.Cluster

	t *testing.T

	mu     sync.Mutex // guards the following field
	events []string   // of seats
}

// seat accepts sockets, and notes what happens to them.
type seat struct {
	state   actor.State
	cluster *channelCluster
}

func (s seat) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = s.state.AcceptSocket(w, r, actor.SocketOptions{})
}

func (s seat) note(event string) error {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	s.cluster.events = append(s.cluster.events, event)
	return nil
}

func (s seat) SocketDrop(context.Context, actor.Socket) error   { return s.note("drop") }
func (s seat) SocketResume(context.Context, actor.Socket) error { return s.note("resume") }
func (s seat) SocketClose(context.Context, actor.Socket, actor.CloseInfo) error {
	return s.note("close")
}

const seatWindow = 45 * time.Second

func runChannels(t *testing.T, test func(c *channelCluster)) {
	t.Helper()
	clustersim.Bubble(t, func(t *testing.T) {
		c := &channelCluster{t: t}
		seats := actor.Class{
			New: func(_ context.Context, s actor.State) (http.Handler, error) { return seat{s, c}, nil }, ResumeWindow: seatWindow,
			IdleTimeout: 10 * time.Second,
		}
		c.Cluster = clustersim.New(t, 1, func(_ string, config *holdfast.Config) {
			config.Classes, config.Log = map[string]actor.Class{feeds.ClassName: feeds.Class(), "Seat": seats}, slog.New(slog.DiscardHandler)
		})
		defer c.Close()
		if err := c.Form(threeNodes...); err != nil {
			t.Fatal(err)
		}
		test(c)
	})
}

// expect waits, and checks the events since the last call.
func (c *channelCluster) expect(wait time.Duration, want ...string) {
	c.t.Helper()
	time.Sleep(wait)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.events, want) {
		c.t.Errorf("the seat on node %s got %q in %v, want %q", c.Owner("Seat", "s").Name(), c.events, wait, want)
	}
	c.events = nil
}

// other returns a node that does not own an object.
func (c *channelCluster) other(class, name string) *clustersim.Node {
	owner := c.Owner(class, name).Name()
	return c.Node(slices.DeleteFunc(c.Up(), func(node string) bool { return node == owner })[0])
}

// viewer is a library client whose connection a test can break or stall.
type viewer struct {
	socket  *client.Socket
	offline atomic.Bool
	bytes   atomic.Int64 // received

	mu     sync.Mutex // guards the following fields
	conn   net.Conn
	stall  chan struct{} // if not nil, reading waits until it is closed
	events []client.Event
}

type viewerConn struct {
	net.Conn

	viewer *viewer
}

func (c viewerConn) Read(p []byte) (int, error) {
	c.viewer.mu.Lock()
	stall := c.viewer.stall
	c.viewer.mu.Unlock()
	if stall != nil {
		<-stall
	}
	n, err := c.Conn.Read(p)
	c.viewer.bytes.Add(int64(n))
	return n, err
}

// connect opens a socket at one node. The caller must close it.
func (c *channelCluster) connect(node *clustersim.Node, class, name, path string) *viewer {
	v := new(viewer)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if v.offline.Load() {
			return nil, errors.New("offline")
		}
		conn, err := c.Dial(ctx, network, address)
		v.mu.Lock()
		defer v.mu.Unlock()
		v.conn = conn
		return viewerConn{conn, v}, err
	}
	cluster, _ := client.New(client.Config{Endpoints: []string{node.URL()}, Transport: &http.Transport{DialContext: dial}})
	v.socket = cluster.Object(class, name).Connect(client.SocketOptions{Path: path, OnStatus: func(s client.Status) {
		if errors.Is(s.Err, client.ErrChannelProtocol) {
			c.t.Error(s.Err)
		}
	}})
	go func() {
		for e, err := v.socket.ReceiveEvent(context.Background()); err == nil; e, err = v.socket.ReceiveEvent(context.Background()) {
			v.mu.Lock()
			v.events = append(v.events, e)
			v.mu.Unlock()
		}
	}()
	time.Sleep(2 * time.Second)
	return v
}

func (v *viewer) close() { _ = v.socket.Close(context.Background()) }

func (v *viewer) disconnect() {
	v.offline.Store(true)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.conn.Close()
}

func (v *viewer) received(kind client.EventKind) []client.Event {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(v.events), func(e client.Event) bool { return e.Kind != kind })
}

func (c *channelCluster) call(method actor.MethodRef[string, actor.Position], times int, text string) {
	c.t.Helper()
	for range times {
		if _, err := actor.Invoke[actor.Position](c.t.Context(), c.Any().Object(feeds.ClassName, "room"), string(method), text); err != nil {
			c.t.Fatal(err)
		}
	}
	time.Sleep(time.Second)
}

func TestDropResumeAndWindow(t *testing.T) {
	runChannels(t, func(c *channelCluster) {
		v := c.connect(c.other("Seat", "s"), "Seat", "s", "")
		defer v.close()
		v.disconnect()
		c.expect(10*time.Millisecond, "drop")
		c.expect(seatWindow - 6*time.Second) // longer than the default
		v.offline.Store(false)
		c.expect(5500*time.Millisecond, "resume")

		v.disconnect()
		c.expect(time.Second, "drop")
		c.Owner("Seat", "s").Kill()
		c.expect(5*time.Second, "drop") // the new owner learns it too
		c.expect(seatWindow - 7*time.Second)
		c.expect(2*time.Second, "close")
	})
}

// A client that gives up a handshake, as many do in a reconnect storm, keeps the window of its class.
func TestDropDuringTheHandshake(t *testing.T) {
	runChannels(t, func(c *channelCluster) {
		gateway := c.other("Seat", "s")
		v := c.connect(gateway, "Seat", "s", "")
		defer v.close()
		v.disconnect()
		c.expect(10*time.Millisecond, "drop")
		c.Partition(gateway.Name())
		v.offline.Store(false)
		time.Sleep(200 * time.Millisecond) // the handshake waits for the owner
		v.disconnect()
		c.Heal()
		time.Sleep(5 * time.Second)
		c.mu.Lock()
		c.events = nil // a resume and a drop
		c.mu.Unlock()
		c.expect(seatWindow - 10*time.Second)
		c.expect(10*time.Second, "close")
	})
}

func TestDropWithTheGateway(t *testing.T) {
	runChannels(t, func(c *channelCluster) {
		gateway := c.other("Seat", "s")
		v := c.connect(gateway, "Seat", "s", "")
		defer v.close()
		c.Partition(gateway.Name())
		c.expect(6*time.Second, "drop")
		c.expect(11 * time.Second) // the seat hibernates
		c.Heal()
		c.expect(5*time.Second, "resume") // the client has noticed nothing

		v.offline.Store(true)
		gateway.Kill()
		c.expect(3500*time.Millisecond, "drop")
		gateway.Start()
		c.expect(seatWindow - 15*time.Second)
		c.expect(15*time.Second, "close")
	})
}

func TestPresenceAfterPowerLoss(t *testing.T) {
	runChannels(t, func(c *channelCluster) {
		gateway := c.other(feeds.ClassName, "room")
		stays := c.connect(c.Owner(feeds.ClassName, "room"), feeds.ClassName, "room", "?room=room&watch")
		defer stays.close()
		lost := c.connect(gateway, feeds.ClassName, "room", "?room=room")
		defer lost.close()
		time.Sleep(2 * time.Minute) // the room hibernates
		gateway.PowerOff()
		time.Sleep(6500 * time.Millisecond)
		var counts []int
		for _, e := range stays.received(client.EventPresence) {
			counts = append(counts, e.Presence.Count)
		}
		if !slices.Equal(counts, []int{1, 2, 1}) {
			c.t.Errorf("the presence was %v, want 1, 2, 1", counts)
		}
	})
}

func TestResumeWithinAndBeyondHistory(t *testing.T) {
	runChannels(t, func(c *channelCluster) {
		v := c.connect(c.other(feeds.ClassName, "room"), feeds.ClassName, "user", "?room=room")
		defer v.close()
		for i, missed := range []int{feeds.History, feeds.History + 1} {
			v.disconnect()
			c.call(feeds.Publish, missed, "x")
			v.offline.Store(false)
			time.Sleep(7 * time.Second)
			if got, gaps := len(v.received(client.EventPublication)), v.received(client.EventGap); got != (i+1)*feeds.History || len(gaps) != i {
				c.t.Errorf("after missing %d publications, the client has %d and the gaps %v", missed, got, gaps)
			}
		}
	})
}

// Counted on the wire, with all headers.
func TestDeltasAreSmall(t *testing.T) {
	runChannels(t, func(c *channelCluster) {
		v := c.connect(c.other(feeds.ClassName, "room"), feeds.ClassName, "user", "?room=room")
		defer v.close()
		before, whole := v.bytes.Load(), 0
		const ticks = 200
		c.call(feeds.Say, ticks, "")
		sent, states := v.bytes.Load()-before, v.received(client.EventState)
		for i, e := range states {
			if tick, ok := feeds.TickOf(e.Message.Data); !ok || tick != uint64(i+1) {
				c.t.Fatalf("state %d is %s", i+1, e.Message.Data)
			}
			whole += len(e.Message.Data)
		}
		c.t.Logf("%d bytes per tick instead of %d", sent/ticks, whole/ticks)
		if len(states) != ticks || 4*int(sent) > whole {
			c.t.Errorf("%d states of %d bytes took %d bytes, want %d states and a quarter at most", len(states), whole, sent, ticks)
		}
	})
}

func TestSlowSubscriber(t *testing.T) {
	runChannels(t, func(c *channelCluster) {
		node := c.other(feeds.ClassName, "room")
		fast, slow := c.connect(node, feeds.ClassName, "user", "?room=room"), c.connect(node, feeds.ClassName, "user", "?room=room")
		defer fast.close()
		defer slow.close()
		stall := make(chan struct{})
		slow.mu.Lock()
		slow.stall = stall
		slow.mu.Unlock()
		const ticks = 150
		c.call(feeds.Say, ticks, fmt.Sprintf("%20000d", 0))
		got := len(fast.received(client.EventState))
		close(stall)
		time.Sleep(time.Second)
		states := slow.received(client.EventState)
		last, _ := feeds.TickOf(states[len(states)-1].Message.Data)
		if publications := len(slow.received(client.EventPublication)); got != ticks || len(states) >= ticks || last != ticks || publications != ticks {
			c.t.Errorf("the fast client got %d states; the slow one got %d up to tick %d, and %d publications", got, len(states), last, publications)
		}
	})
}
