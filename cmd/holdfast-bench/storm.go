package main

import (
	"bytes"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	// The clients reconnect like the one in docs/guides/sockets.md.
	firstBackoff = 250 * time.Millisecond
	maxBackoff   = 10 * time.Second

	publishInterval = 2 * time.Second // per room
	stormTarget     = 10 * time.Second
	stormTimeout    = 40 * time.Second // longer than a session can be resumed
	stormPoll       = 50 * time.Millisecond
)

// stormRoom has one publisher, on a node that survives. It sends the messages "#1", "#2" and so on.
type stormRoom struct {
	publisher *websocket.Conn
	published atomic.Int64
}

// stormSession is a client that reconnects with its session key.
type stormSession struct {
	room *stormRoom
	path string

	received atomic.Int64 // highest message number

	// Owned by run until it returns.
	missed      int64     // messages skipped
	reconnected time.Time // most recent successful handshake, other than the first
	renewed     bool      // a handshake began a new session instead of resuming
	refused     int       // failed handshakes
}

// reconnectStorm kills the node that holds all sessions, and that also owns a third of their rooms.
// Messages are published before, during and after the outage.
func (s *clusterSuite) reconnectStorm(ctx context.Context) error {
	victim, survivors := s.nodes[members-1], s.nodes[:members-1]
	clientsCtx, stopClients := context.WithCancel(ctx)
	var clients, publishers sync.WaitGroup
	defer clients.Wait()
	defer stopClients()

	rooms := make([]stormRoom, s.cluster.rooms)
	err := forEach(ctx, len(rooms), func(i int) error {
		socket, err := setUpSocket(ctx, survivors[i%len(survivors)].httpAddr, roomPath(i))
		if err == nil {
			rooms[i].publisher = socket
			clients.Go(func() { readUntilClosed(clientsCtx, socket, func([]byte) {}) })
		}
		return err
	})
	if err != nil {
		return err
	}
	sessions := make([]stormSession, s.cluster.sessions)
	var reconnected atomic.Int64
	err = forEach(ctx, len(sessions), func(i int) error {
		c := &sessions[i]
		c.room, c.path = &rooms[i%len(rooms)], roomPath(i%len(rooms))+"?"+actor.SessionParameter+"="+cryptorand.Text()
		socket, err := setUpSocket(ctx, victim.httpAddr, c.path)
		if err == nil {
			clients.Go(func() { c.run(clientsCtx, socket, survivors.addresses(), &reconnected) })
		}
		return err
	})
	if err != nil {
		return err
	}

	publishCtx, stopPublishing := context.WithCancel(ctx)
	defer publishers.Wait()
	defer stopPublishing()
	for i := range rooms {
		publishers.Go(func() { rooms[i].publish(publishCtx, publishInterval*time.Duration(i)/time.Duration(len(rooms))) })
	}
	if !retry.Sleep(ctx, s.slice) {
		return ctx.Err()
	}
	profiled := s.profile(ctx, survivors[0], "storm", 2*s.slice)
	killed := time.Now()
	if err := victim.kill(); err != nil {
		return errors.Join(err, profiled())
	}
	poll(ctx, stormTimeout, func() bool { return reconnected.Load() == int64(len(sessions)) })
	stopPublishing()
	publishers.Wait()
	for i := range rooms {
		rooms[i].publishNext() // reveals any gap at the end
	}
	poll(ctx, arrivalTimeout, func() bool {
		for i := range sessions {
			if sessions[i].behind() > 0 {
				return false
			}
		}
		return true
	})
	stopClients()
	clients.Wait()
	s.reportStorm(sessions, killed)
	return errors.Join(profiled(), ctx.Err())
}

func (s *clusterSuite) reportStorm(sessions []stormSession, killed time.Time) {
	var times []time.Duration
	var deliveries, lost int64
	refused := 0
	for i := range sessions {
		c := &sessions[i]
		if c.reconnected.After(killed) && !c.renewed {
			times = append(times, c.reconnected.Sub(killed))
		}
		deliveries += c.room.published.Load()
		lost += c.missed + c.behind()
		refused += c.refused
	}
	last := quantile(times, 1)
	s.report.target("reconnect storm", fmt.Sprintf("%s of %s resumed within %s; %s lost", count(len(times)), count(len(sessions)),
		duration(last), count(lost)), "", "all within 10 s, none lost", len(times) == len(sessions) && last <= stormTarget && lost == 0)
	s.report.workload(fmt.Sprintf("%s sessions in %s rooms lose their node", count(len(sessions)), count(s.cluster.rooms)),
		"half resumed within %s and the last after %s; %s handshakes were refused and repeated; %s of %s deliveries were lost",
		duration(median(times)), duration(last), count(refused), count(lost), count(deliveries))
}

// poll returns when done reports true, after the timeout, or when ctx ends.
func poll(ctx context.Context, timeout time.Duration, done func() bool) {
	for end := time.Now().Add(timeout); !done() && time.Now().Before(end); {
		if !retry.Sleep(ctx, stormPoll) {
			return
		}
	}
}

func (r *stormRoom) publish(ctx context.Context, first time.Duration) {
	for wait := first; retry.Sleep(ctx, wait); wait = publishInterval {
		r.publishNext()
	}
}

func (r *stormRoom) publishNext() {
	message := fmt.Appendf(nil, `{"type":"chat","username":"bench","text":"#%d"}`, r.published.Add(1))
	r.publisher.WriteMessage(websocket.TextMessage, message) //nolint:errcheck // the message then counts as lost
}

// readUntilClosed passes each message to receive, until the socket fails or ctx ends.
func readUntilClosed(ctx context.Context, socket *websocket.Conn, receive func(message []byte)) {
	defer socket.Close()                                      //nolint:errcheck // the socket has failed
	defer context.AfterFunc(ctx, func() { socket.Close() })() //nolint:errcheck // the measurement is over
	for {
		_, message, err := socket.ReadMessage()
		if err != nil {
			return
		}
		receive(message)
	}
}

// run reads from the socket and replaces it whenever it fails, until ctx ends. It increments
// reconnected after the first replacement.
func (c *stormSession) run(ctx context.Context, socket *websocket.Conn, addresses []string, reconnected *atomic.Int64) {
	for {
		readUntilClosed(ctx, socket, c.receive)
		for wait := firstBackoff; ; wait = min(2*wait, maxBackoff) {
			if !retry.Sleep(ctx, wait+rand.N(wait)) {
				return
			}
			next, header, err := dialSocket(ctx, addresses[rand.N(len(addresses))], c.path)
			if err == nil {
				socket, c.renewed = next, c.renewed || header.Get(actor.SessionHeader) != "resumed"
				break
			}
			c.refused++
		}
		if c.reconnected.IsZero() {
			reconnected.Add(1)
		}
		c.reconnected = time.Now()
	}
}

// receive counts gaps in the message numbers. A resumed session may receive a message twice.
func (c *stormSession) receive(message []byte) {
	_, text, ok := bytes.Cut(message, []byte(`"text":"#`))
	if !ok || bytes.HasPrefix(message, []byte(`{"type":"history"`)) {
		return
	}
	text, _, _ = bytes.Cut(text, []byte(`"`))
	if number, err := strconv.ParseInt(string(text), 10, 64); err == nil && number > c.received.Load() {
		c.missed += number - c.received.Swap(number) - 1
	}
}

func (c *stormSession) behind() int64 { return c.room.published.Load() - c.received.Load() }
