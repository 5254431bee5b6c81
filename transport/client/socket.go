package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// SocketOptions configure [Object.Connect]. Zero values select the defaults.
type SocketOptions struct {
	Path      string      // relative to the object; may have a query
	Header    http.Header // sent with every handshake
	Protocols []string    // subprotocols to offer to the class

	// Heartbeat is the interval between heartbeats. Three silent intervals end a connection. Default 5 s.
	Heartbeat time.Duration
	// BufferMessages and BufferBytes limit the unconfirmed messages. A single message may exceed
	// BufferBytes. Defaults 1,024 and 4 MiB.
	BufferMessages int
	BufferBytes    int

	// OnStatus is called after each change of the status and each failed attempt to connect. The socket
	// reads nothing until it returns, so it must not wait for the socket.
	OnStatus func(Status)
}

// State is the connection state of a Socket.
type State string

// The states of a Socket.
const (
	Connecting   State = "connecting" // no connection has been established yet
	Open         State = "open"
	Reconnecting State = "reconnecting"
	Closed       State = "closed" // final
)

// Status describes a Socket at one moment.
type Status struct {
	State    State
	Endpoint string // the base URL of the last connection or attempt
	Err      error  // why that connection or attempt ended; nil while it is open
	// Gateway and Owner name the nodes that hold the connection and run the object. A name is empty if
	// it is unknown or the cluster does not disclose it.
	Gateway, Owner string
}

// ResetError reports that a session could not be resumed. The socket remains usable, and continues
// with a new session. Messages from the object may have been missed.
type ResetError struct {
	// Unconfirmed holds the messages that the object may or may not have handled. They are not resent.
	Unconfirmed []actor.Message
}

// Error implements error.
func (e *ResetError) Error() string {
	return fmt.Sprintf("client: the session could not be resumed; %d messages are unconfirmed", len(e.Unconfirmed))
}

// CloseError reports that a socket is closed and does not reconnect.
type CloseError struct {
	Code   int // WebSocket close code; 0 if the handshake was refused
	Reason string
	// Status is the HTTP status of a refused handshake. Problem is the runtime's error code, such as
	// "token_invalid", or empty if the application has refused.
	Status  int
	Problem string
	// Unconfirmed holds the messages that the object may or may not have handled.
	Unconfirmed []actor.Message
}

// Error implements error.
func (e *CloseError) Error() string {
	if e.Status != 0 {
		return fmt.Sprintf("client: the socket was refused with status %d: %s", e.Status, e.Reason)
	}
	return fmt.Sprintf("client: the socket is closed with code %d %q; %d messages are unconfirmed", e.Code, e.Reason, len(e.Unconfirmed))
}

// receiveQueue is the number of messages that wait for Receive before the socket stops reading.
const receiveQueue = 64

// Socket is a WebSocket session that outlives its connections. Messages whose handlers write are
// handled exactly once and in order, and so are the messages that those handlers send.
//
// It is safe for concurrent use. The program must keep calling Receive or ReceiveEvent, because acknowledgements
// queue behind unread messages, and must call Close in the end.
type Socket struct {
	client   *Client
	object   Object
	opt      SocketOptions
	key      string
	cancel   context.CancelFunc // makes run end the session
	alive    context.Context    // ends when Close no longer waits for that
	abort    context.CancelFunc
	done     chan struct{} // closed when run has returned
	received chan inbound  // closed when run has returned

	// Owned by run.
	session       string // from the last greeting
	lastReceived  uint64
	subscriptions subscriptions
	token         string // the last one sent; during a connection, refreshTokens owns it
	tokenEnded    bool   // the last connection was closed because of its token
	reached       bool   // an attempt may have reached the object, which may thus have a session
	unauthorized  bool   // the last attempt got status 401
	failures      int    // connections and attempts since the last sign of progress
	patience      int    // timeouts are doubled this often, so that a large message crosses a slow link in the end

	mu         sync.Mutex // guards the following fields
	status     Status
	buffer     resendBuffer
	reset      *ResetError   // the last reset, if any
	unreported []*ResetError // resets with unconfirmed messages that no method has returned yet
	closed     *CloseError   // nil until the socket is closed
	changed    chan struct{} // closed when buffer or closed changes; nil if nobody waits
}

// inbound is a result of ReceiveEvent.
type inbound struct {
	event Event
	reset *ResetError // if set, there is no event
}

// Connect opens a socket in the background. The socket reconnects until it is closed, or until the
// cluster refuses it with a status that a retry would not change.
func (o Object) Connect(opt SocketOptions) *Socket {
	if opt.Heartbeat <= 0 {
		opt.Heartbeat = 5 * time.Second
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Socket{
		client: o.client, object: o, opt: opt, key: rand.Text() + rand.Text(), cancel: cancel,
		done: make(chan struct{}), received: make(chan inbound, receiveQueue), status: Status{State: Connecting},
		buffer: resendBuffer{maxMessages: cmp.Or(opt.BufferMessages, 1024), maxBytes: cmp.Or(opt.BufferBytes, 4<<20)},
	}
	s.alive, s.abort = context.WithCancel(context.Background())
	go s.run(ctx)
	return s
}

// Status returns the current status.
func (s *Socket) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Send queues a copy of a message, and keeps it until the object acknowledges it. It waits while
// the resend buffer is full. If it returns an error, the message was not queued.
func (s *Socket) Send(ctx context.Context, m actor.Message) error {
	if !validMessage(m) {
		return actor.ErrNotText
	}
	return s.await(ctx, func() (bool, error) {
		switch {
		case s.closed != nil:
			return false, s.closed
		case !s.buffer.hasRoom(len(m.Data)):
			return false, nil
		}
		s.pushLocked(m, false)
		return true, nil
	})
}

// SendVolatile sends a message that is never resent, such as a cursor position. If the message is
// invalid or would have to wait, SendVolatile drops it and reports false.
func (s *Socket) SendVolatile(m actor.Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	ok := validMessage(m) && s.buffer.hasRoom(len(m.Data)) && s.buffer.windowHasRoom(len(m.Data))
	if ok {
		s.pushLocked(m, true)
	}
	return ok
}

func validMessage(m actor.Message) bool {
	return m.Kind == actor.Binary || m.Kind == actor.Text && utf8.Valid(m.Data)
}

func (s *Socket) pushLocked(m actor.Message, volatile bool) {
	s.buffer.push(actor.Message{Kind: m.Kind, Data: bytes.Clone(m.Data)}, volatile)
	s.notifyLocked()
}

// Receive returns the next message, publication or state, without saying which it is. It returns a
// [*GapError] for a gap, and otherwise the errors of ReceiveEvent.
func (s *Socket) Receive(ctx context.Context) (actor.Message, error) {
	for {
		e, err := s.ReceiveEvent(ctx)
		switch {
		case e.Kind == EventGap:
			return actor.Message{}, &GapError{Channel: e.Channel}
		case err != nil || e.Message.Kind != 0:
			return e.Message, err
		}
	}
}

// ReceiveEvent returns the next event. It returns a [*ResetError] between the events of two sessions, and a
// [*CloseError] after the last event. Subscriptions end with their session.
func (s *Socket) ReceiveEvent(ctx context.Context) (Event, error) {
	select {
	case in, ok := <-s.received:
		if ok && in.reset == nil {
			return in.event, nil
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if !ok {
			return Event{}, s.closed
		}
		s.unreported = slices.DeleteFunc(s.unreported, func(reset *ResetError) bool { return reset == in.reset })
		return Event{}, in.reset
	case <-ctx.Done():
		return Event{}, context.Cause(ctx)
	}
}

// Flush waits until the object has acknowledged all messages queued so far. It returns a
// [*ResetError] or [*CloseError] if the session ends first. It also returns a ResetError at once if
// earlier resets have discarded messages, and neither Receive nor Flush has reported them yet.
func (s *Socket) Flush(ctx context.Context) error {
	s.mu.Lock()
	last, reset := s.buffer.lastReliable, s.reset
	s.mu.Unlock()
	return s.await(ctx, func() (bool, error) {
		switch {
		case len(s.unreported) > 0:
			return false, s.takeUnreportedLocked()
		case s.reset != reset:
			return false, s.reset
		case s.buffer.settled >= last:
			return true, nil
		case s.closed != nil:
			return false, s.closed
		}
		return false, nil
	})
}

// takeUnreportedLocked combines the unreported resets, of which there must be at least one.
func (s *Socket) takeUnreportedLocked() *ResetError {
	all := s.unreported[0]
	for _, reset := range s.unreported[1:] {
		all = &ResetError{Unconfirmed: slices.Concat(all.Unconfirmed, reset.Unconfirmed)}
	}
	s.unreported = nil
	return all
}

// Close flushes the socket until ctx ends, and then ends the session with code 1000. It returns an
// error only if messages remain unconfirmed: a [*CloseError] or [*ResetError] that holds them,
// including those of resets that neither Receive nor Flush has reported.
//
// A socket that has no connection needs one to tell the object. Close waits for that up to
// Config.AttemptTimeout, but for no more than a second after ctx has ended.
func (s *Socket) Close(ctx context.Context) error {
	var discarded []actor.Message
	for {
		reset, ok := errors.AsType[*ResetError](s.Flush(ctx))
		if !ok {
			break
		}
		discarded = append(discarded, reset.Unconfirmed...)
	}
	s.stop(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unreported) > 0 {
		discarded = append(discarded, s.takeUnreportedLocked().Unconfirmed...)
	}
	if len(discarded) > 0 {
		return &ResetError{Unconfirmed: append(discarded, s.closed.Unconfirmed...)}
	}
	if len(s.closed.Unconfirmed) > 0 {
		return s.closed
	}
	return nil
}

// stop makes run end the session, and waits until it has returned.
func (s *Socket) stop(ctx context.Context) {
	s.cancel()
	ctx, cancel := context.WithTimeout(ctx, s.client.cfg.AttemptTimeout)
	defer cancel()
	select {
	case <-s.done:
	case <-ctx.Done():
		defer time.AfterFunc(closeWait, s.abort).Stop()
		<-s.done
	}
}

// await calls step with s.mu held, again after each change, until it reports true or an error.
func (s *Socket) await(ctx context.Context, step func() (done bool, err error)) error {
	for {
		s.mu.Lock()
		if done, err := step(); done || err != nil {
			s.mu.Unlock()
			return err
		}
		changed := s.changedLocked()
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (s *Socket) changedLocked() <-chan struct{} {
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.changed
}

func (s *Socket) notifyLocked() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// update changes the guarded fields, wakes all waiters, and reports a changed status.
func (s *Socket) update(f func()) {
	s.mu.Lock()
	before := s.status
	f()
	s.notifyLocked()
	status := s.status
	s.mu.Unlock()
	if s.opt.OnStatus != nil && (status.Err != nil || status != before) {
		s.opt.OnStatus(status)
	}
}

// run makes one connection after another.
func (s *Socket) run(ctx context.Context) {
	defer close(s.done)
	defer close(s.received)
	defer s.abort()
	var closed *CloseError
	for closed == nil {
		endpoint := s.client.routes.endpoint()
		err := s.connect(ctx, endpoint)
		if errors.As(err, &closed) {
			break
		}
		if ctx.Err() == nil {
			s.client.routes.failed(endpoint)
			s.update(func() {
				s.buffer.disconnect()
				s.status = Status{State: Reconnecting, Endpoint: endpoint, Err: err}
				if s.session == "" {
					s.status.State = Connecting
				}
			})
		}
		if s.failures++; !retry.Sleep(ctx, backoff(s.failures)) {
			s.leave()
			closed = errClosed()
		}
	}
	s.update(func() {
		s.buffer.disconnect()
		closed.Unconfirmed = s.buffer.discard()
		s.closed, s.status = closed, Status{State: Closed, Endpoint: s.status.Endpoint, Err: closed}
	})
}
