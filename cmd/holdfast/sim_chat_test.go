package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// roomObject is a chat class that numbers, stores and broadcasts each message.
//
//	GET /     a socket, with ?as=NAME; receives "at N", then all messages after N
//	  WORD    broadcasts "N NAME WORD"
//	GET /log  {"messages":["NAME WORD", …],"left":{NAME: times}}
type roomObject struct {
	state   actor.State
	storage actor.Storage
	last    int64
}

// roomLog is a room's stored history.
type roomLog struct {
	Messages []string
	Left     map[string]int // close events by client name
}

func newRoom(ctx context.Context, state actor.State) (http.Handler, error) {
	r := &roomObject{state: state, storage: state.Storage()}
	var err error
	r.last, _, err = actor.Get[int64](ctx, r.storage, "last")
	return r, err
}

// ServeHTTP implements http.Handler.
func (r *roomObject) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if q.URL.Path == "/log" {
		log, err := r.log(q.Context())
		if err = errors.Join(err, json.NewEncoder(w).Encode(log)); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
		return
	}
	socket, err := r.state.AcceptSocket(w, q, actor.SocketOptions{Tags: []string{q.URL.Query().Get("as")}})
	if err == nil {
		err = socket.SendText(q.Context(), fmt.Sprint("at ", r.last))
	}
	switch {
	case errors.Is(err, actor.ErrSocketClosed): // the gateway lost its link to this node
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// SocketMessage implements actor.SocketMessageHandler.
func (r *roomObject) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	r.last++
	line := socket.Tags()[0] + " " + string(message.Data)
	return errors.Join(
		actor.Put(ctx, r.storage, "last", r.last), actor.Put(ctx, r.storage, fmt.Sprintf("said/%09d", r.last), line),
		r.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: fmt.Appendf(nil, "%d %s", r.last, line)}, actor.BroadcastOptions{}))
}

// SocketClose implements actor.SocketCloseHandler.
func (r *roomObject) SocketClose(ctx context.Context, socket actor.Socket, _ actor.CloseInfo) error {
	key := "left/" + socket.Tags()[0]
	times, _, err := actor.Get[int](ctx, r.storage, key)
	return errors.Join(err, actor.Put(ctx, r.storage, key, times+1))
}

func (r *roomObject) log(ctx context.Context) (roomLog, error) {
	log := roomLog{Left: make(map[string]int)}
	lines, err := actor.List[string](ctx, r.storage, actor.ListOptions{Prefix: "said/"})
	for _, e := range lines {
		log.Messages = append(log.Messages, e.Value)
	}
	left, err2 := actor.List[int](ctx, r.storage, actor.ListOptions{Prefix: "left/"})
	for _, e := range left {
		log.Left[strings.TrimPrefix(e.Key, "left/")] = e.Value
	}
	return log, errors.Join(err, err2)
}

// check compares a connection's transcript with the log.
func (l roomLog) check(s *chatConn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	wrong := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%v: "+format, append([]any{s}, args...)...))
	}
	lived := s.generations.isCurrent(s.gateway, s.generation)
	if s.ended != nil && !s.excused && !s.left {
		wrong("the socket was closed: %w", s.ended)
	}
	var mine []string
	for _, line := range l.Messages {
		if word, ok := strings.CutPrefix(line, s.name+" "); ok {
			mine = append(mine, word)
		}
	}
	switch {
	case len(mine) > len(s.sent) || !slices.Equal(mine, s.sent[:len(mine)]):
		wrong("sent %q, and the room has %q: want each once, in order", s.sent, mine)
	case lived && len(mine) < len(s.sent):
		wrong("sent %d messages, and the room has %d", len(s.sent), len(mine))
	}
	if times := l.Left[s.name]; times > 1 || s.left && lived && times == 0 {
		wrong("the room received %d close events; client closed: %v", times, s.left)
	}
	if s.at < 0 {
		return errors.Join(errs...)
	}
	if s.at > int64(len(l.Messages)) {
		wrong("joined at %d, and the room has %d", s.at, len(l.Messages))
		return errors.Join(errs...)
	}
	follows := l.Messages[s.at:]
	for i, frame := range s.received {
		if i >= len(follows) || frame != fmt.Sprintf("%d %s", s.at+int64(i)+1, follows[i]) {
			wrong("joined at %d and received %q as number %d", s.at, frame, s.at+int64(i)+1)
			return errors.Join(errs...)
		}
	}
	if s.ended == nil && len(s.received) < len(follows) {
		wrong("joined at %d and received %d of the %d that followed", s.at, len(s.received), len(follows))
	}
	return errors.Join(errs...)
}

// hostGenerations numbers the periods during which a host must keep its client sockets open. A
// crash, shutdown or connection reset starts a new generation. The number advances before the fault
// closes any socket.
type hostGenerations struct {
	mu     sync.Mutex // guards the following fields
	count  map[string]int
	ending map[string]bool
}

func newHostGenerations() *hostGenerations {
	return &hostGenerations{count: make(map[string]int), ending: make(map[string]bool)}
}

// current returns the host's generation, or 0 while it is stopping.
func (l *hostGenerations) current(host string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ending[host] {
		return 0
	}
	return l.count[host] + 1
}

func (l *hostGenerations) isCurrent(host string, generation int) bool {
	return generation != 0 && l.current(host) == generation
}

// advance ends the host's current generation.
func (l *hostGenerations) advance(host string, ending bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count[host]++
	l.ending[host] = ending
}

// chatConn records the traffic of one WebSocket connection to a room.
type chatConn struct {
	// Immutable.
	generations   *hostGenerations
	name          string // unique
	room, gateway string
	generation    int // the gateway's generation when the connection was opened
	socket        *websocket.Conn
	done          chan struct{} // closed when the read loop exits

	mu       sync.Mutex // guards the following fields
	at       int64      // the room's message count on joining; -1 until known
	sent     []string
	received []string
	left     bool  // the client closed the socket
	ended    error // read error, if any
	excused  bool  // set if a fault of the gateway explains the read error
}

// chatClient joins a room, sends messages and reconnects without a session.
type chatClient struct {
	room  string
	stays int // mean messages per connection; 0 means unlimited
	conn  *chatConn
}

func chatWorkload(room string, think time.Duration, stays int) workload {
	g := &chatClient{room: room, stays: stays}
	return workload{think, simTimeout, g.step}
}

func (g *chatClient) step(c *simClient) {
	switch {
	case g.conn == nil || g.conn.isDone():
		g.conn = c.joinRoom(c.pickGateway(), g.room)
	case g.stays > 0 && c.random.IntN(g.stays) == 0 || !c.mayUse(g.conn.gateway):
		g.conn.leave()
		g.conn = nil
	default:
		g.conn.send(c.newValue())
	}
}

func (c *simClient) mayUse(gateway string) bool {
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	return slices.Contains(c.load.gateways, gateway)
}

// joinRoom opens a socket to a room. It returns nil on failure.
func (c *simClient) joinRoom(gateway, room string) *chatConn {
	if gateway == "" {
		return nil
	}
	generations := c.load.sim.generations
	s := &chatConn{
		generations: generations, name: c.newValue(), room: room, gateway: gateway,
		generation: generations.current(gateway), at: -1, done: make(chan struct{}),
	}
	ctx, cancel := context.WithTimeout(c.load.ctx, c.timeout)
	defer cancel()
	dialer := websocket.Dialer{NetDialContext: c.host.Dial}
	socket, response, err := dialer.DialContext(ctx, "ws://"+gateway+":80/objects/"+c.load.sim.path(room)+"?as="+s.name, nil)
	if err != nil {
		c.classify(handshakeError(response, err))
		return nil
	}
	s.socket = socket
	c.load.mu.Lock()
	c.load.conns = append(c.load.conns, s)
	c.load.mu.Unlock()
	go s.readLoop()
	return s
}

// handshakeError converts a rejected handshake to a statusError.
func handshakeError(response *http.Response, err error) error {
	if response == nil || response.StatusCode == http.StatusSwitchingProtocols {
		return err
	}
	body := make([]byte, 1024)
	n, _ := response.Body.Read(body) // already buffered
	return &statusError{method: "GET", url: response.Request.URL.String(), status: response.StatusCode, body: string(body[:n])}
}

func (s *chatConn) readLoop() {
	defer close(s.done)
	for {
		_, data, err := s.socket.ReadMessage()
		s.mu.Lock()
		switch first, isFirst := strings.CutPrefix(string(data), "at "); {
		case err != nil:
			s.ended, s.excused = err, !s.generations.isCurrent(s.gateway, s.generation)
		case s.at >= 0:
			s.received = append(s.received, string(data))
		case !isFirst:
			err = fmt.Errorf("the first frame is %q", data)
			s.ended = err
		default:
			_, _ = fmt.Sscan(first, &s.at)
		}
		s.mu.Unlock()
		if err != nil {
			_ = s.socket.Close()
			return
		}
	}
}

func (s *chatConn) String() string {
	return fmt.Sprintf("%s in %s through %s (joined at %d, %d sent, %d received, left: %v, error: %v)", s.name, s.room, s.gateway,
		s.at, len(s.sent), len(s.received), s.left, s.ended)
}

func (s *chatConn) isDone() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// send sends a message. The read loop notices failures.
func (s *chatConn) send(word string) {
	s.mu.Lock()
	s.sent = append(s.sent, word)
	s.mu.Unlock()
	_ = s.socket.WriteMessage(websocket.TextMessage, []byte(word))
}

// leave sends a close frame without waiting for the reply.
func (s *chatConn) leave() {
	s.mu.Lock()
	s.left = true
	s.mu.Unlock()
	_ = s.socket.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""))
}

// chatTranscript records what one client sent and received, for comparison with the room's log.
type chatTranscript interface {
	compare(with roomLog) error
}

func (s *chatConn) compare(with roomLog) error { return with.check(s) }

// chatDeliveryTimeout limits the delivery time after all faults are healed. A gateway needs three
// seconds to detect a frozen owner.
const chatDeliveryTimeout = 10 * time.Second

// checkRooms compares every client's transcript with its room's log.
func (l *simLoad) checkRooms(c *simClient) error {
	l.mu.Lock()
	all := make(map[string][]chatTranscript)
	for _, s := range l.conns {
		all[s.room] = append(all[s.room], s)
	}
	for _, r := range l.sessions {
		all[r.room] = append(all[r.room], r)
	}
	l.mu.Unlock()
	var errs []error
	for _, room := range slices.Sorted(maps.Keys(all)) {
		errs = append(errs, l.sim.Eventually("messages of "+room, chatDeliveryTimeout, func() error {
			var log roomLog
			if err := c.fetch(l.sim.Up()[0], http.MethodGet, room+"/log", "", &log); err != nil {
				return err
			}
			var errs []error
			for _, s := range all[room] {
				errs = append(errs, s.compare(log))
			}
			return errors.Join(errs...)
		}))
	}
	return errors.Join(errs...)
}

func (l *simLoad) closeSockets() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.sessions {
		r.cancel()
		<-r.done
	}
	for _, s := range l.conns {
		_ = s.socket.Close()
		<-s.done
	}
}
