package actor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// The send window of a ClientSocket: the messages that the receiver has not acknowledged. It
	// keeps one sender from filling the receiver's mailbox. A single message may be larger.
	clientWindowMessages = 128
	clientWindowBytes    = 256 << 10
	// queuedMessageBytes estimates the memory that a queued message uses besides its data.
	queuedMessageBytes = 64
)

// ClientSocket is the client's end of a WebSocket from one object to another.
// It ends with the activation that dialled it.
type ClientSocket struct {
	act     *activation
	loop    *loopGateway
	object  record.ID
	id      record.SocketID
	account *membudget.Account // counts queue and unsent until the socket is released

	mu     sync.Mutex // guards the following fields; acquired after act.mu
	open   bool       // accepted by the object
	tags   []string
	auto   *record.AutoReply
	queue  queue[Message] // received
	closed *SocketClosedError
	change signal

	gated       int            // messages that wait at the output gate
	unsent      queue[Message] // wait for room in the window
	window      queue[int]     // sizes of the unacknowledged messages
	windowBytes int
	sent        uint64     // sequence number of the last message in the window
	acked       uint64     // highest acknowledged sequence number
	flushing    bool       // a goroutine is in flush
	closing     *CloseInfo // reported to the receiver after the last unsent message
	released    bool       // nothing more is sent or received

	listener *listener // nil: the object receives
}

// SocketClosedError is how Receive ends.
type SocketClosedError struct {
	Code   int
	Reason string
}

// Error returns code and reason.
func (e *SocketClosedError) Error() string {
	return fmt.Sprintf("actor: the socket was closed: %d %s", e.Code, e.Reason)
}

// Dial asks the object for a WebSocket. If the object accepts it the response
// has status 101; otherwise the socket is nil and the response is the object's answer.
func (s *Stub) Dial(ctx context.Context, r *http.Request) (*ClientSocket, *http.Response, error) {
	socket, call, err := s.StartDial(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	resp, err := call.Response(ctx)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		return nil, resp, err
	}
	return socket, resp, nil
}

// StartDial is to Dial what Start is to Do. The socket may be used once the call has a response with status 101; after any
// other outcome it is closed.
func (s *Stub) StartDial(ctx context.Context, r *http.Request) (*ClientSocket, *Call, error) {
	r = r.Clone(r.Context())
	r.Method = http.MethodGet
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", "websocket")
	socket := s.act.host.sockets.loop.register(s.act, s.target.ID)
	socket.keep()
	call, err := s.start(ctx, r, socket.id) // it fails if the activation ended before keep
	if err != nil {
		socket.lost()
		return nil, nil, err
	}
	call.dials = socket
	return socket, call, nil
}

// keep ties the socket to the life of the activation that dialled it.
func (c *ClientSocket) keep() {
	c.act.mu.Lock()
	defer c.act.mu.Unlock()
	c.act.sockets.dialled = append(c.act.sockets.dialled, c)
}

// Receive returns the next message; waiting for it is an outside wait. At the end
// of the socket the error is a *SocketClosedError.
func (c *ClientSocket) Receive(ctx context.Context) (Message, error) {
	c.act.mu.Lock()
	_, err := c.act.enterLocked(ctx)
	c.act.mu.Unlock()
	if err != nil {
		return Message{}, err
	}
	m, more, err := c.next()
	if more == nil {
		return m, err
	}
	ev, err := c.act.leave(ctx)
	if err != nil {
		return Message{}, err
	}
	for more != nil {
		select {
		case <-more:
		case <-c.act.life.done:
			return Message{}, ErrEnded
		}
		m, more, err = c.next()
	}
	if back := ev.comeBack(); back != nil {
		return Message{}, back
	}
	return m, err
}

func (c *ClientSocket) next() (m Message, more <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queue.len() > 0 {
		m = c.queue.pop()
		c.countLocked(m, -1)
		return m, nil, nil
	}
	if c.closed != nil {
		return Message{}, nil, c.closed
	}
	return Message{}, c.change.waitLocked(), nil
}

// Send queues a message, which leaves when earlier writes are durable and the receiver has room
// for it. Send never waits; a fast sender calls [ClientSocket.Drain] for backpressure. Queued
// messages count against the node's memory budget, and a socket that exhausts it is closed with 1013.
func (c *ClientSocket) Send(ctx context.Context, m Message) error {
	if err := checkMessage(m); err != nil {
		return err
	}
	m.Data = slices.Clone(m.Data)
	return c.emit(ctx, func() { c.enqueue(m) })
}

// Drain waits until the receiver's window has admitted every message sent so far, or the socket is
// closed. It is a yield point if it has to wait.
func (c *ClientSocket) Drain(ctx context.Context) error {
	more := c.backlog()
	if more == nil {
		return nil
	}
	ev, err := c.act.leave(ctx)
	if err != nil {
		return err
	}
	for ; more != nil; more = c.backlog() {
		select {
		case <-more:
		case <-c.act.life.done:
			return ErrEnded
		}
	}
	return ev.comeBack()
}

// backlog returns nil if Drain need not wait, and otherwise a channel that is closed on progress.
func (c *ClientSocket) backlog() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed != nil || c.gated+c.unsent.len() == 0 {
		return nil
	}
	return c.change.waitLocked()
}

// Close closes the socket. The receiver gets a SocketClose after the messages sent before.
func (c *ClientSocket) Close(ctx context.Context, code int, reason string) error {
	if !validClose(code, reason) {
		return ErrCloseCode
	}
	if code == 0 {
		code = closeNoStatus
	}
	return c.emit(ctx, func() { c.shutdown(CloseInfo{Code: code, Reason: reason, Clean: true}) })
}

// emit runs send behind the output gate.
func (c *ClientSocket) emit(ctx context.Context, send func()) error {
	c.act.mu.Lock()
	defer c.act.pumpAndUnlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed != nil {
		return ErrSocketClosed
	}
	ev, err := c.act.enterLocked(ctx)
	if err != nil {
		return err
	}
	c.gated++
	ev.beginSideEffectLocked()
	c.act.emitLocked(output{ev: ev, acts: true, send: func(err error) {
		if err == nil {
			send()
		}
		c.mu.Lock()
		c.gated--
		c.change.broadcast()
		c.mu.Unlock()
		c.flush(false)
	}})
	return nil
}

// countLocked adds a queued message to the memory budget (sign 1) or removes it (-1).
func (c *ClientSocket) countLocked(m Message, sign int64) {
	if !c.released {
		c.account.Add(sign * int64(len(m.Data)+queuedMessageBytes))
	}
}

// enqueue accepts a message that has passed the output gate.
func (c *ClientSocket) enqueue(m Message) {
	c.mu.Lock()
	if auto := c.auto; auto != nil && m.Kind == record.Text && string(m.Data) == auto.Request {
		c.mu.Unlock()
		c.receive(Message{Kind: record.Text, Data: []byte(auto.Reply)})
		return
	}
	defer c.mu.Unlock()
	if !c.released && (c.closing == nil || !c.closing.Clean) {
		c.unsent.push(m)
		c.countLocked(m, 1)
	}
}

// flush sends queued messages while the window has room, and reports a pending close after the
// last one. If the receiver's mailbox is full and mayBlock is false, it continues in the background.
func (c *ClientSocket) flush(mayBlock bool) {
	c.mu.Lock()
	if c.flushing {
		c.mu.Unlock()
		return
	}
	c.flushing = true
	var err error
	for err == nil && c.canSendLocked() {
		err = c.sendNextLocked(mayBlock)
	}
	c.flushing = false
	closing, done := c.closing, c.closing != nil && c.gated+c.unsent.len() == 0
	c.mu.Unlock()
	switch {
	case errors.Is(err, ErrMailboxFull):
		c.flushInBackground()
	case err != nil:
		c.abort("the receiving object is unavailable")
	case done:
		c.release(*closing, true)
	}
}

func (c *ClientSocket) flushInBackground() {
	_ = c.act.host.work.background(func() { c.flush(true) }) // fails only if the host has stopped, which ends its sockets
}

func (c *ClientSocket) canSendLocked() bool {
	next, inFlight := c.unsent.peek(), c.window.len()
	return next != nil && (inFlight == 0 || inFlight < clientWindowMessages && c.windowBytes+len(next.Data) <= clientWindowBytes)
}

// sendNextLocked sends the first unsent message. It releases the lock meanwhile.
func (c *ClientSocket) sendNextLocked(mayBlock bool) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if !mayBlock {
		cancel()
	}
	m, number := *c.unsent.peek(), c.sent+1
	c.mu.Unlock()
	err := c.act.host.network.Message(ctx, c.object, c.id, number, m)
	c.mu.Lock()
	if err != nil {
		return err
	}
	c.countLocked(c.unsent.pop(), -1)
	c.sent = number
	c.window.push(len(m.Data))
	c.windowBytes += len(m.Data)
	c.acknowledgeLocked(c.acked) // the acknowledgement may have arrived already
	c.change.broadcast()
	return nil
}

// acknowledgeLocked removes the messages up to number from the window.
func (c *ClientSocket) acknowledgeLocked(number uint64) {
	c.acked = max(c.acked, number)
	for c.window.len() > 0 && c.sent-uint64(c.window.len()) < c.acked {
		c.windowBytes -= c.window.pop()
	}
}

// receive queues a message from the other object.
func (c *ClientSocket) receive(m Message) {
	c.mu.Lock()
	if c.closed == nil {
		c.queue.push(m)
		c.countLocked(m, 1)
		c.change.broadcast()
	}
	c.mu.Unlock()
	c.wakeListener()
}

// lost closes the socket because its activation has ended.
func (c *ClientSocket) lost() {
	c.shutdown(CloseInfo{Code: closeLost, Reason: "the dialling object's activation has ended"})
	c.flush(false)
}

// shutdown closes this end. Messages sent before are still delivered.
func (c *ClientSocket) shutdown(info CloseInfo) {
	c.mu.Lock()
	if c.closed == nil {
		c.closed, c.closing = &SocketClosedError{info.Code, info.Reason}, &info
		c.change.broadcast()
	}
	c.mu.Unlock()
	c.wakeListener()
}

// abort closes both ends with 1013 and drops the unsent messages.
func (c *ClientSocket) abort(reason string) {
	c.release(CloseInfo{Code: closeTryLater, Reason: reason}, true)
}

// evict closes the socket to free the memory of both queues.
func (c *ClientSocket) evict() {
	c.abort("memory budget exceeded")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue.takeAll()
	c.closed = &SocketClosedError{closeTryLater, "memory budget exceeded"}
}

// release ends the socket, once. If report is set, the other object gets a SocketClose.
func (c *ClientSocket) release(info CloseInfo, report bool) {
	c.loop.forget(c)
	c.shutdown(info)
	c.mu.Lock()
	report = report && c.open && !c.released
	c.released = true
	c.unsent.takeAll()
	c.account.Close()
	c.mu.Unlock()
	if report {
		c.act.host.network.SocketClosed(c.object, c.id, info, nil)
	}
}

// loopGateway is the gateway of the sockets that objects of this node dialled.
type loopGateway struct {
	host  *Host
	start uint64

	mu      sync.Mutex // guards the following fields
	number  uint64
	sockets map[record.ID]map[record.SocketID]*ClientSocket // by the object that they lead to
}

func newLoopGateway(h *Host, start uint64) *loopGateway {
	return &loopGateway{host: h, start: start, sockets: make(map[record.ID]map[record.SocketID]*ClientSocket)}
}

func (g *loopGateway) register(act *activation, object record.ID) *ClientSocket {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.number++
	c := &ClientSocket{act: act, loop: g, object: object, id: record.NewSocketID(g.start, g.number)}
	c.account = g.host.ledger.Open(membudget.Messages, netip.Addr{}, c.evict)
	if g.sockets[object] == nil {
		g.sockets[object] = make(map[record.SocketID]*ClientSocket)
	}
	g.sockets[object][c.id] = c
	return c
}

func (g *loopGateway) forget(c *ClientSocket) {
	g.mu.Lock()
	delete(g.sockets[c.object], c.id)
	if len(g.sockets[c.object]) == 0 {
		delete(g.sockets, c.object)
	}
	g.mu.Unlock()
	c.act.mu.Lock()
	c.act.sockets.hangUp(c)
	c.act.mu.Unlock()
}

// Deliver implements Gateway.
func (g *loopGateway) Deliver(object record.ID, f record.Frame) {
	receivers := g.receivers(object, f)
	for _, c := range receivers {
		c.take(f)
	}
	if f.Kind == record.FrameOpen && len(receivers) == 0 {
		// The object that dialled gave up before the object accepted.
		g.host.network.SocketClosed(object, f.Socket, CloseInfo{Code: closeLost, Reason: "the dialling object's activation has ended"}, nil)
	}
}

func (g *loopGateway) receivers(object record.ID, f record.Frame) (all []*ClientSocket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	sockets := g.sockets[object]
	if f.Socket != (record.SocketID{}) {
		if c := sockets[f.Socket]; c != nil {
			all = append(all, c)
		}
		return all
	}
	for id, c := range sockets {
		if !slices.Contains(f.Except, id) {
			all = append(all, c)
		}
	}
	return all
}

func (c *ClientSocket) take(f record.Frame) {
	switch f.Kind {
	case record.FrameOpen:
		c.mu.Lock()
		c.open = true
		c.tags = f.Tags
		c.auto = f.Auto
		c.mu.Unlock()
	case record.FrameMessage:
		c.mu.Lock()
		wanted := c.open && (f.Tag == "" || slices.Contains(c.tags, f.Tag))
		c.mu.Unlock()
		if wanted {
			c.receive(Message{Kind: f.Message, Data: slices.Clone(f.Data)})
		}
	case record.FrameClose:
		code := f.Code
		if code == 0 {
			code = closeNoStatus
		}
		c.release(CloseInfo{Code: code, Reason: f.Reason}, false)
	case record.FrameAutoReply:
		c.mu.Lock()
		c.auto = f.Auto
		c.mu.Unlock()
	case record.FrameAck:
		c.mu.Lock()
		c.acknowledgeLocked(f.Number)
		more := !c.flushing && c.canSendLocked()
		c.mu.Unlock()
		if more {
			c.flushInBackground() // Deliver must not call back into the network
		}
	case record.FrameGone, record.FrameAttached:
	}
}

// IsSocketClosed reports whether err is the end of a ClientSocket, and how it ended.
func IsSocketClosed(err error) (code int, reason string, ok bool) {
	if closed, ok := errors.AsType[*SocketClosedError](err); ok {
		return closed.Code, closed.Reason, true
	}
	return 0, "", false
}
