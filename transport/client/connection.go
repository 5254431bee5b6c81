package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/internal/envelope"
)

const (
	closeUnauthorized = 3000
	// closeWait limits the wait for the gateway's reply to a Close frame.
	closeWait = time.Second
	// maxPatience limits Socket.patience.
	maxPatience = 5
)

// connection is one WebSocket of a Socket. The socket's goroutine reads, and another writes.
type connection struct {
	socket   *Socket
	endpoint string
	ws       *websocket.Conn
	confirm  chan uint64 // capacity 1; the confirmation that is due
	refresh  chan string // a new token
	cursors  chan []byte // capacity 1; the reply to the hello

	// Owned by the reader.
	greeted  bool
	progress time.Time // when the object was last known to owe no acknowledgement
}

// connect serves one connection until it ends. It returns a *CloseError if the socket must not
// reconnect.
func (s *Socket) connect(ctx context.Context, endpoint string) error {
	ws, token, err := s.dial(ctx, endpoint)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		endSession(ws)
		return errClosed()
	}
	ws.SetReadLimit(actor.MaxFrameBytes + envelope.MaxHeaderBytes)
	c := &connection{socket: s, endpoint: endpoint, ws: ws, confirm: make(chan uint64, 1), refresh: make(chan string)}
	c.cursors = make(chan []byte, 1)
	reading, stop := context.WithCancel(context.Background())
	var helpers sync.WaitGroup
	helpers.Go(func() { c.write(reading) })
	helpers.Go(func() { c.refreshTokens(reading, token) })
	helpers.Go(func() { c.closeWhen(ctx, reading) })
	err = c.read(ctx)
	stop()
	helpers.Wait()
	if ctx.Err() != nil {
		return errClosed()
	}
	if os.IsTimeout(err) {
		s.patience = min(s.patience+1, maxPatience)
	}
	closed, ok := errors.AsType[*websocket.CloseError](err)
	if ok && !mayReconnect(closed) {
		return &CloseError{Code: closed.Code, Reason: closed.Text}
	}
	s.tokenEnded = ok && closed.Code == closeUnauthorized
	return err
}

func errClosed() *CloseError { return &CloseError{Code: websocket.CloseNormalClosure} }

// leave ends the session of a socket that was closed between two connections. If it fails, the
// session expires.
func (s *Socket) leave() {
	if s.reached && s.alive.Err() == nil {
		if ws, _, err := s.dial(s.alive, s.client.routes.endpoint(), "holdfast.resume"); err == nil {
			endSession(ws)
		}
	}
}

// endSession closes a connection that has not been used, and waits up to closeWait for the reply.
func endSession(ws *websocket.Conn) {
	defer func() { _ = ws.Close() }()
	deadline := time.Now().Add(closeWait)
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { // the gateway may be writing too
		_ = ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), deadline)
	})
	for err := ws.SetReadDeadline(deadline); err == nil; {
		_, _, err = ws.NextReader()
	}
}

func mayReconnect(e *websocket.CloseError) bool {
	switch e.Code {
	case websocket.CloseGoingAway, websocket.CloseAbnormalClosure, websocket.CloseInternalServerErr,
		websocket.CloseServiceRestart, websocket.CloseTryAgainLater, 1014: // bad gateway
		return true
	}
	return e.Code == closeUnauthorized && e.Text != "token_revoked"
}

// dial makes one handshake. Ending ctx stops the wait for a token, but not a handshake: the object may
// accept that, and must then be told that the socket is closed.
func (s *Socket) dial(ctx context.Context, endpoint string, protocols ...string) (*websocket.Conn, accessToken, error) {
	cfg := &s.client.cfg
	deadline := time.Now().Add(cfg.AttemptTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	tokens, used := s.client.tokens.Load(), s.token
	if tokens.reuse && !s.unauthorized && !s.tokenEnded {
		used = ""
	}
	token, err := tokens.get(ctx, used)
	if refusal, ok := errors.AsType[*signInRefusedError](err); ok {
		return nil, token, &CloseError{Status: refusal.response.Status, Problem: refusal.response.Code, Reason: refusal.response.Message}
	}
	if err != nil {
		return nil, token, err
	}
	s.token, s.tokenEnded = token.text, false
	ctx, cancel = context.WithDeadline(s.alive, deadline)
	defer cancel()
	header := http.Header{}
	maps.Copy(header, s.opt.Header)
	if token.text != "" {
		header.Set("Authorization", "Bearer "+token.text)
	}
	keep, connected := func() bool { return true }, false
	dial := func(dialing context.Context, network, address string) (conn net.Conn, err error) {
		if cfg.Transport.DialContext != nil {
			conn, err = cfg.Transport.DialContext(dialing, network, address)
		} else {
			conn, err = new(net.Dialer).DialContext(dialing, network, address)
		}
		if err == nil { // the library does not watch ctx during the handshake
			keep, connected = context.AfterFunc(ctx, func() { _ = conn.Close() }), true
		}
		return conn, err
	}
	dialer := websocket.Dialer{
		NetDialContext: dial, Proxy: cfg.Transport.Proxy, TLSClientConfig: cfg.Transport.TLSClientConfig.Clone(),
		Subprotocols: slices.Concat(s.opt.Protocols, []string{"holdfast.v2", "holdfast.session." + s.key}, protocols),
	}
	if dialer.TLSClientConfig != nil {
		dialer.TLSClientConfig.NextProtos = nil // the transport may have added HTTP/2
	}
	ws, response, err := dialer.DialContext(ctx, "ws"+strings.TrimPrefix(endpoint, "http")+s.object.path+relative(s.opt.Path), header)
	keep() // if it is too late, the first read fails
	if response == nil {
		s.reached = s.reached || connected
		return ws, token, err
	}
	defer response.Body.Close()
	if err == nil {
		s.reached, s.unauthorized = true, false
		return ws, token, nil
	}
	return nil, token, s.refusal(response)
}

// refusal returns the error of a refused handshake, which is a *CloseError if a retry would not help.
func (s *Socket) refusal(response *http.Response) error {
	body, _ := io.ReadAll(response.Body) // the library has read it already
	status, code, message := response.StatusCode, response.Header.Get(headerProblem), messageOf(response, body)
	nextToken := status == http.StatusUnauthorized && s.client.tokens.Load().source != nil && !s.unauthorized && code != "token_revoked"
	s.unauthorized = status == http.StatusUnauthorized
	if status < http.StatusInternalServerError && !isTemporary(status) && !nextToken {
		return &CloseError{Status: status, Problem: code, Reason: message}
	}
	unknown := !isTemporary(status) && !nextToken
	s.reached = s.reached || unknown
	return &Error{Status: status, Code: code, Message: message, Body: body, Unknown: unknown}
}

// closeWhen closes the connection when reading has ended. If the socket is closed first, it sends
// a Close frame and lets the reader wait for the reply.
func (c *connection) closeWhen(socket, reading context.Context) {
	select {
	case <-socket.Done():
		frame := websocket.FormatCloseMessage(websocket.CloseNormalClosure, "")
		if c.ws.WriteControl(websocket.CloseMessage, frame, time.Now().Add(closeWait)) == nil {
			retry.Sleep(reading, closeWait)
		}
	case <-reading.Done():
	}
	_ = c.ws.Close() // the reader has the error that matters
}

func (c *connection) read(ctx context.Context) error {
	s := c.socket
	for timeout := s.client.cfg.AttemptTimeout; ; timeout = 3 * s.opt.Heartbeat << s.patience {
		if err := c.ws.SetReadDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		opcode, data, err := c.ws.ReadMessage()
		if err != nil {
			return err
		}
		kind, number, payload, err := envelope.Parse(data)
		if err != nil || (kind == envelope.Hello) == c.greeted {
			return errNotSequenced()
		}
		switch kind {
		case envelope.Hello:
			err = c.hello(ctx, number, payload)
		case envelope.Message:
			c.message(ctx, number, actor.Message{Kind: actor.MessageKind(opcode), Data: payload})
		case envelope.Ack:
			c.progress, s.failures, s.patience = time.Now(), 0, 0
			s.update(func() { s.buffer.acknowledge(number) })
		case envelope.Confirm:
			select {
			case <-c.confirm: // confirmations are cumulative
			default:
			}
			c.confirm <- number
		case envelope.Heartbeat:
			err = c.heartbeat(payload)
		case envelope.Subscribed, envelope.Unsubscribed, envelope.Publication, envelope.State, envelope.StateDelta, envelope.Presence,
			envelope.PresenceDelta:
			s.patience = 0
			m := actor.Message{Kind: actor.MessageKind(opcode), Data: payload}
			err = s.subscriptions.receive(kind, number, m, func(e Event) { c.deliver(ctx, inbound{event: e}) })
		case envelope.Refused, envelope.Cursors: // this client does not ask for the first, and sends the second
			err = errNotSequenced()
		}
		if err != nil {
			return err
		}
	}
}

func errNotSequenced() error {
	return &CloseError{Code: websocket.CloseProtocolError, Reason: "the server does not speak holdfast.v2"}
}

func (c *connection) hello(ctx context.Context, number uint64, payload []byte) error {
	s := c.socket
	var g envelope.Greeting
	if json.Unmarshal(payload, &g) != nil || g.Session == "" {
		return errNotSequenced()
	}
	// A number that was already used means that the cluster was restored to an earlier state.
	resumed := g.Session == s.session && (number == 0 || number > s.lastReceived)
	var reset *ResetError
	s.update(func() {
		if !resumed && s.session != "" {
			reset = &ResetError{Unconfirmed: s.buffer.discard()}
			s.reset, s.buffer.settled = reset, s.buffer.last
			if len(reset.Unconfirmed) > 0 {
				s.unreported = append(s.unreported, reset)
			}
		}
		s.buffer.windowMessages, s.buffer.windowBytes = g.WindowMessages, g.WindowBytes
		s.status = Status{State: Open, Endpoint: c.endpoint, Gateway: g.Gateway, Owner: g.Owner}
	})
	if !resumed {
		s.session, s.lastReceived, s.subscriptions = g.Session, 0, make(subscriptions)
	}
	if g.Cursors || len(s.subscriptions) > 0 {
		c.cursors <- s.subscriptions.cursors()
	}
	if reset != nil {
		c.deliver(ctx, inbound{reset: reset})
	}
	c.greeted, c.progress = true, time.Now()
	return nil
}

func (c *connection) message(ctx context.Context, number uint64, m actor.Message) {
	s := c.socket
	if number != 0 && number <= s.lastReceived {
		return // replayed after a resume
	}
	s.lastReceived, s.patience = max(s.lastReceived, number), 0
	c.deliver(ctx, inbound{event: Event{Kind: EventMessage, Message: m}})
}

// deliver waits for room in the receive queue. Once the socket is being closed, it delivers nothing,
// so that Receive never skips a message.
func (c *connection) deliver(ctx context.Context, in inbound) {
	if ctx.Err() != nil {
		return
	}
	began := time.Now()
	select {
	case c.socket.received <- in:
	case <-ctx.Done():
	}
	c.progress = c.progress.Add(time.Since(began)) // the wait is not the object's fault
}

// heartbeat handles the reply to a heartbeat. It fails if the gateway is alive but acknowledgements
// are overdue, because that gateway may be cut off from the owner.
func (c *connection) heartbeat(payload []byte) error {
	s := c.socket
	var nodes envelope.Nodes
	if json.Unmarshal(payload, &nodes) != nil {
		return errNotSequenced()
	}
	s.failures = 0
	waiting := false
	s.update(func() { s.status.Gateway, s.status.Owner, waiting = nodes.Gateway, nodes.Owner, s.buffer.sent > 0 })
	if !waiting {
		c.progress = time.Now()
	}
	if time.Since(c.progress) > s.client.cfg.AttemptTimeout<<s.patience+s.opt.Heartbeat {
		return os.ErrDeadlineExceeded
	}
	return nil
}

// write sends messages, confirmations, heartbeats and tokens until ctx ends. After a failed write
// the reader continues, because it may yet read the reason in a Close frame.
func (c *connection) write(ctx context.Context) {
	s := c.socket
	heartbeat := time.NewTicker(s.opt.Heartbeat)
	defer heartbeat.Stop()
	ready := make(chan struct{})
	close(ready)
	for err := error(nil); err == nil; {
		s.mu.Lock()
		m, ok := s.buffer.next()
		changed := s.changedLocked()
		s.mu.Unlock()
		if ok {
			if changed = ready; c.send(envelope.Message, m.number, m.Message) != nil {
				return
			}
		}
		select {
		case <-changed:
		case number := <-c.confirm:
			err = c.send(envelope.Confirm, number, actor.Message{Kind: actor.Text})
		case cursors := <-c.cursors:
			err = c.send(envelope.Cursors, 0, actor.Message{Kind: actor.Text, Data: cursors})
		case <-heartbeat.C:
			err = c.send(envelope.Heartbeat, 0, actor.Message{Kind: actor.Text})
		case token := <-c.refresh:
			err = c.ws.WriteMessage(websocket.TextMessage, []byte("holdfast.refresh."+token))
		case <-ctx.Done():
			return
		}
	}
}

func (c *connection) send(kind envelope.Kind, number uint64, m actor.Message) error {
	data := envelope.AppendHeader(make([]byte, 0, envelope.MaxHeaderBytes+len(m.Data)), kind, number)
	return c.ws.WriteMessage(int(m.Kind), append(data, m.Data...))
}

// refreshTokens replaces the connection's token before it expires, until ctx ends.
func (c *connection) refreshTokens(ctx context.Context, token accessToken) {
	for !token.staleAt.IsZero() && retry.Sleep(ctx, time.Until(token.staleAt)) {
		attempt, cancel := context.WithTimeout(ctx, c.socket.client.cfg.AttemptTimeout)
		next, err := c.socket.client.tokens.Load().get(attempt, token.text)
		cancel()
		if err != nil { // if the token expires meanwhile, the reconnect reports the error
			token.staleAt = time.Now().Add(time.Second)
			continue
		}
		token, c.socket.token = next, next.text
		select {
		case c.refresh <- token.text:
		case <-ctx.Done():
		}
	}
}
