package raftnet

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

const (
	// helloTimeout limits the wait for the first frame.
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
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return nil // the peer has given up its dial
	}
	if err != nil {
		return fmt.Errorf("%w: read hello: %w", wire.ErrProtocol, err)
	}
	h, err := wire.DecodeHello(data)
	if err != nil {
		return err
	}
	if h.Target != m.cfg.Node {
		return fmt.Errorf("%w: %s expected to reach node %s", wire.ErrProtocol, h.Node, h.Target)
	}
	if err := conn.SetReadDeadline(time.Time{}); err != nil {
		return nil //nolint:nilerr // the connection is gone already
	}
	if h.Kind == wire.ConnSnapshot {
		return m.receiveSnapshot(conn, r, h)
	}
	if h.Kind == wire.ConnRequests {
		m.serveRequests(conn, r)
		return nil
	}
	m.accepted.replace(inboundLinkKey{node: h.Node, kind: h.Kind}, conn)
	a := &inboundConn{
		mux: m, conn: conn, hello: h, wake: make(chan struct{}, 1),
		partials: make(map[uint64]*partialMessage), senders: make(map[uint64][]byte),
	}
	return a.run(r)
}

// inboundConn is the receiving end of a peerLink.
type inboundConn struct {
	// Immutable.
	mux   *Mux
	conn  net.Conn
	hello wire.Hello
	wake  chan struct{} // capacity 1; wakes the writer

	// Used only by the run goroutine.
	partials  map[uint64]*partialMessage
	senders   map[uint64][]byte // encoded IDs of the peer's replicas, by replica number
	beats     []wire.Heartbeat
	responses []wire.NumberedResponse

	mu        sync.Mutex // guards the following fields
	unwritten []byte     // whole frames
	ended     bool
}

// partialMessage is a multi-frame message being reassembled.
type partialMessage struct {
	address wire.ReplicaRoute
	total   uint64
	data    []byte
}

func (a *inboundConn) run(r *bufio.Reader) error {
	if a.hello.Kind == wire.ConnControl {
		defer a.mux.accepted.addControl(a)()
	}
	var writing sync.WaitGroup
	writing.Go(a.write)
	defer func() {
		a.conn.Close() //nolint:errcheck // the peer reconnects
		a.end()
		writing.Wait()
	}()
	response := make(chan raft.RPCResponse, 1)
	var data []byte
	for {
		var err error
		if data, err = wire.ReadFrame(r, data, wire.MaxFrameBytes); err != nil {
			if errors.Is(err, wire.ErrProtocol) {
				return err
			}
			return nil
		}
		switch wire.FrameKind(data[0]) {
		case wire.FrameHeartbeats:
			err = a.handleHeartbeats(data, response)
		case wire.FrameMessage:
			// Decoded log entries point into the frame and may be cached. Copy a small frame, so
			// that its entries do not keep a large buffer alive.
			if cap(data) > 2*len(data)+1024 {
				err = a.handleFrame(slices.Clone(data))
			} else {
				err = a.handleFrame(data)
				data = nil
			}
		default:
			err = a.handleFrame(data)
		}
		if err != nil {
			return err
		}
	}
}

// handleHeartbeats responds to the heartbeats that can take the fast path and queues the rest. It
// always sends a response frame, even an empty one, to show that the connection is alive.
func (a *inboundConn) handleHeartbeats(data []byte, response chan raft.RPCResponse) error {
	beats, err := wire.DecodeHeartbeats(a.beats[:0], data)
	a.beats = beats
	if err != nil {
		return err
	}
	a.mux.heard.Store(new(time.Now()))
	a.mux.tickSoon()
	responses := a.responses[:0]
	for _, h := range beats {
		target := a.mux.receiver(h.Address)
		if target == nil {
			responses = append(responses, wire.NumberedResponse{ID: h.ID, Response: wire.Response{Rejected: wire.RejectNoReplica}})
			continue
		}
		m := &wire.Message{Kind: wire.MessageHeartbeat, Term: h.Term}
		sender := a.sender(h.Address.From)
		request, _ := m.Request(sender).(*raft.AppendEntriesRequest)
		if reply, ok := target.fastHeartbeat(request, response); ok {
			responses = append(responses, wire.NumberedResponse{ID: h.ID, Response: reply})
		} else {
			a.put(target, h.ID, &inboundRequest{message: m, sender: sender})
		}
	}
	a.responses = responses
	a.reply(responses)
	return nil
}

// sender returns the ID of the peer's replica with the given number.
func (a *inboundConn) sender(number uint64) []byte {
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
func (a *inboundConn) handleFrame(data []byte) error {
	f, err := wire.DecodeFrame(data)
	if err != nil {
		return err
	}
	if f.Kind == wire.FrameMessage {
		return a.dispatch(f.Address, f.ID, f.Body)
	}
	p := a.partials[f.ID]
	switch {
	case f.Kind == wire.FrameFirst && p == nil && len(a.partials) < wire.MaxOpenMessages:
		p = &partialMessage{address: f.Address, total: f.Total, data: make([]byte, 0, f.Total)}
		a.partials[f.ID] = p
	case f.Kind == wire.FrameMore && p != nil && p.address == f.Address:
	default:
		return fmt.Errorf("%w: unexpected frame of kind %d", wire.ErrProtocol, f.Kind)
	}
	if uint64(len(p.data)+len(f.Body)) > p.total {
		return fmt.Errorf("%w: message longer than announced", wire.ErrProtocol)
	}
	p.data = append(p.data, f.Body...)
	if uint64(len(p.data)) < p.total {
		return nil
	}
	delete(a.partials, f.ID)
	return a.dispatch(p.address, f.ID, p.data)
}

func (a *inboundConn) dispatch(address wire.ReplicaRoute, id uint64, data []byte) error {
	m, err := wire.DecodeMessage(data)
	if err != nil {
		return err
	}
	target := a.mux.receiver(address)
	if target == nil {
		a.reply([]wire.NumberedResponse{{ID: id, Response: wire.Response{Rejected: wire.RejectNoReplica}}})
		return nil
	}
	sender := a.sender(address.From)
	switch m.Kind {
	case wire.MessageTicket:
		a.reply([]wire.NumberedResponse{{ID: id, Response: target.issueTicket(m, sender)}})
	case wire.MessageSnapshot:
		return fmt.Errorf("%w: snapshot on a shared connection", wire.ErrProtocol)
	default:
		a.put(target, id, &inboundRequest{message: m, sender: sender, bytes: len(data)})
	}
	return nil
}

// put queues a request in the replica's inbox. The response returns over this connection.
func (a *inboundConn) put(target *rpcReceiver, id uint64, in *inboundRequest) {
	in.reply = func(reply wire.Response) { a.reply([]wire.NumberedResponse{{ID: id, Response: reply}}) }
	if rejected := target.inbox.put(in); rejected != wire.NotRejected {
		in.reply(wire.Response{Rejected: rejected})
	}
}

// reply queues responses. It closes the connection if the peer is not reading them.
func (a *inboundConn) reply(responses []wire.NumberedResponse) {
	a.mu.Lock()
	full := len(a.unwritten) > maxUnwritten
	if !full && !a.ended {
		a.unwritten = wire.AppendResponses(a.unwritten, responses)
	}
	a.mu.Unlock()
	if full {
		a.conn.Close() //nolint:errcheck // unacknowledged RPCs are resent
	}
	a.signal()
}

func (a *inboundConn) signal() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

func (a *inboundConn) end() {
	a.mu.Lock()
	a.ended = true
	a.mu.Unlock()
	a.signal()
}

// write sends the queued responses, coalescing them into as few writes as possible.
func (a *inboundConn) write() {
	var buf []byte
	for range a.wake {
		if a.hello.Kind == wire.ConnAppends {
			runtime.Gosched() // let the other groups that shared the sync queue their responses
		}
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

// maxInbound limits the accepted connections.
const maxInbound = 1024

type inboundConnSet struct {
	running sync.WaitGroup

	mu       sync.Mutex // guards the following fields
	conns    map[net.Conn]struct{}
	newest   map[inboundLinkKey]net.Conn // the peer's newest connection for control or appends
	controls []*inboundConn              // the connections that carry heartbeats
	closed   bool
}

// inboundLinkKey identifies a link, which has at most one live connection.
type inboundLinkKey struct {
	node string
	kind wire.ConnKind
}

func newInboundConns() *inboundConnSet {
	return &inboundConnSet{conns: make(map[net.Conn]struct{}), newest: make(map[inboundLinkKey]net.Conn)}
}

// serve runs receive on a new goroutine, or closes conn if the connection limit is reached.
func (a *inboundConnSet) serve(conn net.Conn, receive func(net.Conn)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || len(a.conns) >= maxInbound {
		conn.Close() //nolint:errcheck // the peer will dial again
		return
	}
	a.conns[conn] = struct{}{}
	a.running.Go(func() {
		defer a.forget(conn)
		receive(conn)
	})
}

func (a *inboundConnSet) forget(conn net.Conn) {
	conn.Close() //nolint:errcheck // the peer reconnects
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.conns, conn)
	for key, newest := range a.newest {
		if newest == conn {
			delete(a.newest, key)
		}
	}
}

// replace closes the previous connection of the same link, which may be half-open.
func (a *inboundConnSet) replace(key inboundLinkKey, conn net.Conn) {
	a.mu.Lock()
	earlier := a.newest[key]
	a.newest[key] = conn
	a.mu.Unlock()
	if earlier != nil {
		earlier.Close() //nolint:errcheck // the peer has replaced it
	}
}

// addControl lists a connection in controlConns until remove is called.
func (a *inboundConnSet) addControl(conn *inboundConn) (remove func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.controls = append(a.controls, conn)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.controls = slices.DeleteFunc(a.controls, func(c *inboundConn) bool { return c == conn })
	}
}

func (a *inboundConnSet) controlConns() []*inboundConn {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.controls)
}

// close closes all connections and rejects new ones.
func (a *inboundConnSet) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	for conn := range a.conns {
		conn.Close() //nolint:errcheck // shutting down
	}
}

// wait waits for the serving goroutines to exit. Call close first.
func (a *inboundConnSet) wait() { a.running.Wait() }
