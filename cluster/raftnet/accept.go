package raftnet

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

const (
	// helloTimeout bounds the wait for the first frame.
	helloTimeout = 5 * time.Second
	// maxUnwritten limits the bytes of responses buffered for a peer that is not reading.
	maxUnwritten = 1 << 20
)

// Serve takes ownership of an authenticated incoming connection. It does not block.
func (m *Mux) Serve(conn net.Conn) {
	m.accepted.serve(conn, func(conn net.Conn) {
		if err := m.receive(conn); err != nil && m.ctx.Err() == nil {
			m.log.Warn("raft connection rejected", "peer", conn.RemoteAddr().String(), "error", err)
		}
	})
}

// receive serves a connection until it closes. It returns only protocol errors.
func (m *Mux) receive(conn net.Conn) error {
	if err := conn.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil //nolint:nilerr // the connection is gone already
	}
	r := bufio.NewReader(conn)
	data, err := wire.ReadFrame(r, nil, wire.MaxHelloBytes)
	if err != nil {
		return fmt.Errorf("%w: read hello: %w", wire.ErrFrame, err)
	}
	h, err := wire.DecodeHello(data)
	if err != nil {
		return err
	}
	if h.Means != m.cfg.Node {
		return fmt.Errorf("%w: %s expected to reach node %s", wire.ErrFrame, h.Node, h.Means)
	}
	if err := conn.SetReadDeadline(time.Time{}); err != nil {
		return nil //nolint:nilerr // the connection is gone already
	}
	if h.Use == wire.LaneSnapshot {
		return m.receiveSnapshot(conn, r, h)
	}
	if h.Use == wire.LanePeer {
		return m.answerCalls(conn, r)
	}
	m.accepted.replace(inboundKey{node: h.Node, use: h.Use}, conn)
	a := &acceptedConn{
		mux: m, conn: conn, hello: h, wake: make(chan struct{}, 1),
		partials: make(map[uint64]*partial), senders: make(map[uint64][]byte),
	}
	return a.run(r)
}

// inboundConn is the receiving end of a peerLink.
type acceptedConn struct {
	// Fixed.
	mux   *Mux
	conn  net.Conn
	hello wire.Hello
	wake  chan struct{} // capacity 1; wakes the writer

	// Owned by run.
	partials map[uint64]*partial
	senders  map[uint64][]byte // the peer's replicas by number, as EncodePeer writes them
	beats    []wire.Heartbeat
	answers  []wire.NumberedAnswer

	mu        sync.Mutex // guards the following fields
	unwritten []byte     // whole frames
	ended     bool
}

// partialMessage is a multi-frame message being reassembled.
type partial struct {
	address wire.Address
	total   uint64
	data    []byte
}

// run reads requests until the connection ends.
func (a *acceptedConn) run(r *bufio.Reader) error {
	var writing sync.WaitGroup
	writing.Go(a.write)
	defer func() {
		a.conn.Close() //nolint:errcheck // both ends know how to go on
		a.end()
		writing.Wait()
	}()
	response := make(chan raft.RPCResponse, 1)
	var data []byte
	for {
		var err error
		if data, err = wire.ReadFrame(r, data, wire.MaxFrameBytes); err != nil {
			if errors.Is(err, wire.ErrFrame) {
				return err
			}
			return nil
		}
		switch wire.FrameKind(data[0]) {
		case wire.FrameHeartbeats:
			err = a.heartbeats(data, response)
		case wire.FrameMessage:
			// Cached log entries alias the frame, so copy a small frame out of a large buffer.
			if cap(data) > 2*len(data)+1024 {
				err = a.frame(slices.Clone(data))
			} else {
				err = a.frame(data)
				data = nil
			}
		default:
			err = a.frame(data)
		}
		if err != nil {
			return err
		}
	}
}

// handleHeartbeats responds to the heartbeats that can take the fast path and queues the rest. It
// always sends a response frame, even an empty one, to show that the connection is alive.
func (a *acceptedConn) heartbeats(data []byte, response chan raft.RPCResponse) error {
	beats, err := wire.DecodeHeartbeats(a.beats[:0], data)
	a.beats = beats
	if err != nil {
		return err
	}
	answers := a.answers[:0]
	for _, h := range beats {
		port := a.mux.receiver(h.Address)
		if port == nil {
			answers = append(answers, wire.NumberedAnswer{ID: h.ID, Answer: wire.Answer{Refused: wire.RefusedReplica}})
			continue
		}
		m := &wire.Message{Kind: wire.MessageHeartbeat, Term: h.Term}
		sender := a.sender(h.Address.From)
		request, _ := m.Request(sender).(*raft.AppendEntriesRequest)
		if answer, ok := port.passHeartbeat(request, response); ok {
			answers = append(answers, wire.NumberedAnswer{ID: h.ID, Answer: answer})
		} else {
			a.put(port, h.ID, &inbound{message: m, sender: sender})
		}
	}
	a.answers = answers
	a.reply(answers)
	return nil
}

// sender returns the ID of the peer's replica with the given number.
func (a *acceptedConn) sender(number uint64) []byte {
	s := a.senders[number]
	if s == nil {
		if len(a.senders) == wire.GroupCount {
			clear(a.senders)
		}
		s = []byte(replica.ID{Node: a.hello.Node, Directory: a.hello.Directory, Number: number}.ServerID())
		a.senders[number] = s
	}
	return s
}

// handleFrame reassembles a message and dispatches it when it is complete.
func (a *acceptedConn) frame(data []byte) error {
	f, err := wire.DecodeFrame(data)
	if err != nil {
		return err
	}
	if f.Kind == wire.FrameMessage {
		return a.message(f.Address, f.ID, f.Body)
	}
	p := a.partials[f.ID]
	switch {
	case f.Kind == wire.FrameFirst && p == nil && len(a.partials) < wire.MaxOpenMessages:
		p = &partial{address: f.Address, total: f.Total, data: make([]byte, 0, f.Total)}
		a.partials[f.ID] = p
	case f.Kind == wire.FrameMore && p != nil && p.address == f.Address:
	default:
		return fmt.Errorf("%w: unexpected frame of kind %d", wire.ErrFrame, f.Kind)
	}
	if uint64(len(p.data)+len(f.Body)) > p.total {
		return fmt.Errorf("%w: message longer than announced", wire.ErrFrame)
	}
	p.data = append(p.data, f.Body...)
	if uint64(len(p.data)) < p.total {
		return nil
	}
	delete(a.partials, f.ID)
	return a.message(p.address, f.ID, p.data)
}

// dispatch passes a request to the addressed replica.
func (a *acceptedConn) message(address wire.Address, id uint64, data []byte) error {
	m, err := wire.DecodeMessage(data)
	if err != nil {
		return err
	}
	port := a.mux.receiver(address)
	if port == nil {
		a.reply([]wire.NumberedAnswer{{ID: id, Answer: wire.Answer{Refused: wire.RefusedReplica}}})
		return nil
	}
	sender := a.sender(address.From)
	switch m.Kind {
	case wire.MessageTicket:
		a.reply([]wire.NumberedAnswer{{ID: id, Answer: port.giveTicket(m, sender)}})
	case wire.MessageSnapshot:
		return fmt.Errorf("%w: snapshot on a shared connection", wire.ErrFrame)
	default:
		a.put(port, id, &inbound{message: m, sender: sender, bytes: len(data)})
	}
	return nil
}

// put queues a request in the replica's inbox. The response returns over this connection.
func (a *acceptedConn) put(port *receiver, id uint64, in *inbound) {
	in.reply = func(answer wire.Answer) { a.reply([]wire.NumberedAnswer{{ID: id, Answer: answer}}) }
	if refused := port.inbox.put(in); refused != wire.RefusedNot {
		in.reply(wire.Answer{Refused: refused})
	}
}

// reply queues responses. It closes the connection if the peer is not reading them.
func (a *acceptedConn) reply(answers []wire.NumberedAnswer) {
	a.mu.Lock()
	full := len(a.unwritten) > maxUnwritten
	if !full && !a.ended {
		a.unwritten = wire.AppendAnswers(a.unwritten, answers)
	}
	a.mu.Unlock()
	if full {
		a.conn.Close() //nolint:errcheck // the peer sends again what was not answered
	}
	a.signal()
}

func (a *acceptedConn) signal() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

func (a *acceptedConn) end() {
	a.mu.Lock()
	a.ended = true
	a.mu.Unlock()
	a.signal()
}

// write sends the queued responses, coalescing them into as few writes as possible.
func (a *acceptedConn) write() {
	var buf []byte
	for range a.wake {
		a.mu.Lock()
		buf, a.unwritten = a.unwritten, buf[:0]
		ended := a.ended
		a.mu.Unlock()
		if ended {
			return
		}
		if len(buf) == 0 {
			continue
		}
		err := a.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		if err == nil {
			_, err = a.conn.Write(buf)
		}
		if err != nil {
			a.conn.Close() //nolint:errcheck // the reader notices and ends
		}
	}
}
