package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

const reconnectDelay = 50 * time.Millisecond

// sessionClient is a chat client with a session key. It reconnects through any gateway and resumes.
type sessionClient struct {
	// Immutable.
	client     *simClient
	room, name string
	ctx        context.Context //nolint:containedctx // canceled by closeSockets; outlives the load
	cancel     context.CancelFunc
	done       chan struct{}

	mu       sync.Mutex // guards the following fields
	socket   *websocket.Conn
	at       int64 // the room's message count on joining; -1 until known
	sent     []string
	received []string
	connects int
	errs     []error
}

func sessionWorkload(room string, think time.Duration) workload {
	var r *sessionClient
	return workload{think, simTimeout, func(c *simClient) {
		if r == nil {
			r = c.startSession(room)
		}
		r.send(c.newValue())
	}}
}

func (c *simClient) startSession(room string) *sessionClient {
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.load.ctx))
	visitor := *c
	visitor.random = rand.New(rand.NewPCG(c.random.Uint64(), uint64(c.id))) // the reconnect goroutine needs its own generator
	r := &sessionClient{client: &visitor, room: room, name: c.newValue(), ctx: ctx, cancel: cancel, done: make(chan struct{}), at: -1}
	c.load.mu.Lock()
	c.load.sessions = append(c.load.sessions, r)
	c.load.mu.Unlock()
	go func() {
		defer close(r.done)
		for ctx.Err() == nil && r.connect() {
		}
	}()
	return r
}

// connect opens a connection and reads until it ends. It returns false after a violation, because
// further errors would only be consequences of the first.
func (r *sessionClient) connect() bool {
	c := r.client
	if gateway := c.pickGateway(); gateway != "" {
		ctx, cancel := context.WithTimeout(r.ctx, c.timeout)
		dialer := websocket.Dialer{NetDialContext: c.host.Dial}
		url := fmt.Sprintf("ws://%s:80/objects/%s?as=%s&holdfast-session=the-session-key-of-%s", gateway, c.load.sim.path(r.room), r.name, r.name)
		socket, response, err := dialer.DialContext(ctx, url, nil)
		cancel()
		if err == nil {
			r.readLoop(socket, response.Header.Get("Holdfast-Session"))
		} else if r.ctx.Err() == nil {
			c.classify(handshakeError(response, err))
		}
	}
	timer := time.NewTimer(reconnectDelay)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-r.ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.errs) == 0
}

func (r *sessionClient) readLoop(socket *websocket.Conn, session string) {
	defer context.AfterFunc(r.ctx, func() { _ = socket.Close() })()
	r.mu.Lock()
	r.socket = socket
	if r.connects++; r.at >= 0 && session != "resumed" {
		r.errs = append(r.errs, fmt.Errorf("connection %d: the session is %q", r.connects, session))
	}
	r.mu.Unlock()
	last := int64(0) // number of the newest frame of this connection
	for {
		_, data, err := socket.ReadMessage()
		r.mu.Lock()
		if err == nil {
			last, err = r.receiveLocked(string(data), last)
			if err != nil {
				r.errs = append(r.errs, fmt.Errorf("visit %d: %w", r.connects, err))
			}
		}
		if err != nil {
			r.socket = nil
		}
		r.mu.Unlock()
		if err != nil {
			_ = socket.Close()
			return
		}
	}
}

// receiveLocked checks a received frame. last is the number of the previous frame on this connection. A
// connection may start by repeating old frames, but its frame numbers must be consecutive.
func (r *sessionClient) receiveLocked(frame string, last int64) (number int64, err error) {
	if first, ok := strings.CutPrefix(frame, "at "); ok {
		_, err := fmt.Sscan(first, &number)
		if r.at >= 0 && r.at != number {
			err = fmt.Errorf("joined at %d, but received %q", r.at, frame)
		}
		r.at = number
		return last, err
	}
	_, err = fmt.Sscan(frame, &number)
	index := number - r.at - 1
	switch {
	case err != nil || r.at < 0:
		return last, fmt.Errorf("received %q after joining at %d: %w", frame, r.at, err)
	case last > 0 && number != last+1 || index < 0 || index > int64(len(r.received)):
		return last, fmt.Errorf("received %q after number %d; joined at %d and has %d frames", frame, last, r.at, len(r.received))
	case index == int64(len(r.received)):
		r.received = append(r.received, frame)
	case r.received[index] != frame:
		return last, fmt.Errorf("received %q, previously %q", frame, r.received[index])
	}
	return number, nil
}

// send sends a message if connected. The message may be lost with the connection.
func (r *sessionClient) send(word string) {
	r.mu.Lock()
	socket := r.socket
	if socket != nil {
		r.sent = append(r.sent, word)
	}
	r.mu.Unlock()
	if socket != nil {
		_ = socket.WriteMessage(websocket.TextMessage, []byte(word))
	}
}

// compare checks that the client missed no frame and that its messages were handled in order.
func (r *sessionClient) compare(with roomLog) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	errs := slices.Clone(r.errs)
	sentBefore := r.sent
	for _, line := range with.Messages {
		if word, mine := strings.CutPrefix(line, r.name+" "); mine {
			at := slices.Index(sentBefore, word)
			if at < 0 {
				errs = append(errs, fmt.Errorf("the room has %q, which was not sent or is out of order", word))
				break
			}
			sentBefore = sentBefore[at+1:]
		}
	}
	if with.Left[r.name] > 0 {
		errs = append(errs, errors.New("the room received a close event"))
	}
	if r.at >= 0 {
		for i, line := range with.Messages[min(r.at, int64(len(with.Messages))):] {
			want := fmt.Sprintf("%d %s", r.at+int64(i)+1, line)
			if i >= len(r.received) || r.received[i] != want {
				errs = append(errs, fmt.Errorf("joined at %d and received %d frames, without %q", r.at, len(r.received), want))
				break
			}
		}
	}
	if len(errs) > 0 {
		return fmt.Errorf("session of %s in %s, after %d connections: %w", r.name, r.room, r.connects, errors.Join(errs...))
	}
	return nil
}
