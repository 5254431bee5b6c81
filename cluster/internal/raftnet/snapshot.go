package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

const (
	// maxSnapshots limits the snapshots that a node sends concurrently.
	maxSnapshots = 4
	// snapshotIOTimeout limits each read and write on a snapshot connection.
	snapshotIOTimeout = 10 * time.Second
	// snapshotKeepalive is the interval between keepalive frames during a restore.
	snapshotKeepalive = time.Second
	snapshotBuffer    = 64 << 10
)

// errSnapshotRejected means that the follower has newer state or failed to restore the snapshot.
var errSnapshotRejected = errors.New("cluster: the follower rejected the snapshot")

// snapshotStream is an outgoing snapshot on its own connection. The sender writes a message frame
// and the content. The receiver sends empty keepalive frames, then the response.
type snapshotStream struct {
	rpc    *outboundRPC
	ctx    context.Context
	cancel context.CancelFunc

	mu   sync.Mutex // guards the following field
	conn net.Conn
}

// sendSnapshot streams a snapshot and waits until the peer has restored it or leadership is lost.
func (t *Transport) sendSnapshot(id raft.ServerID, m wire.Message, data io.Reader) (wire.Response, error) {
	to, err := t.ids.parse(id)
	if err != nil {
		return wire.Response{}, err
	}
	if m.Size() > wire.MaxFrameBytes-wire.FrameOverhead {
		return wire.Response{}, errRPCTooLarge
	}
	s := &snapshotStream{rpc: &outboundRPC{transport: t, to: to, id: id, message: m}}
	s.ctx, s.cancel = context.WithCancel(t.mux.ctx)
	defer s.cancel()
	all := t.mux.snapshots
	if !all.add(s) {
		return wire.Response{}, errMuxClosed
	}
	defer all.drop(s)
	t.mux.tickSoon()
	select {
	case all.slots <- struct{}{}:
		defer func() { <-all.slots }()
	case <-s.ctx.Done():
		return wire.Response{}, errRPCCanceled
	}
	conn, err := t.mux.dialPeer(s.ctx, t.mux.cfg.Dial, to.Node, wire.ConnSnapshot)
	if err != nil {
		return wire.Response{}, err
	}
	defer conn.Close() //nolint:errcheck // the exchange is over
	if !s.adopt(conn) {
		return wire.Response{}, errRPCCanceled
	}
	reply, err := s.exchange(conn, data)
	if err != nil {
		return wire.Response{}, fmt.Errorf("cluster: send snapshot to %s: %w", id, err)
	}
	if reply.Rejected != wire.NotRejected {
		return wire.Response{}, fmt.Errorf("cluster: send snapshot to %s: %w: %v", id, errRPCRejected, reply.Rejected)
	}
	return reply, nil
}

type outgoingSnapshotSet struct {
	slots chan struct{} // semaphore for active transfers

	mu      sync.Mutex // guards the following fields
	streams map[*snapshotStream]struct{}
	closed  bool
}

func newSnapshotStreams() *outgoingSnapshotSet {
	return &outgoingSnapshotSet{slots: make(chan struct{}, maxSnapshots), streams: make(map[*snapshotStream]struct{})}
}

// add registers a stream. It returns false after close.
func (all *outgoingSnapshotSet) add(s *snapshotStream) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	if !all.closed {
		all.streams[s] = struct{}{}
	}
	return !all.closed
}

func (all *outgoingSnapshotSet) drop(s *snapshotStream) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.streams, s)
}

// tick aborts abandoned streams and reports whether any streams are registered.
func (all *outgoingSnapshotSet) tick() bool {
	list := all.list()
	for _, s := range list {
		if s.rpc.abandoned() {
			s.abort()
		}
	}
	return len(list) > 0
}

func (all *outgoingSnapshotSet) list() []*snapshotStream {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Keys(all.streams))
}

// close aborts all streams and rejects new ones.
func (all *outgoingSnapshotSet) close() {
	all.mu.Lock()
	all.closed = true
	all.mu.Unlock()
	for _, s := range all.list() {
		s.abort()
	}
}

// adopt stores conn so that abort can close it. It returns false if the stream is already aborted.
func (s *snapshotStream) adopt(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = conn
	return s.ctx.Err() == nil
}

func (s *snapshotStream) abort() {
	s.cancel()
	s.mu.Lock()
	conn := s.conn
	s.mu.Unlock()
	if conn != nil {
		conn.Close() //nolint:errcheck // the peer discards the partial snapshot
	}
}

func (s *snapshotStream) exchange(conn net.Conn, data io.Reader) (wire.Response, error) {
	head := binary.AppendUvarint(wire.AppendAddress(wire.BeginFrame(nil, wire.FrameMessage), s.rpc.address()), 1)
	head = wire.EndFrame(wire.AppendMessage(head, &s.rpc.message), 0)
	w := timeoutWriter{conn: conn}
	if _, err := w.Write(head); err != nil {
		return wire.Response{}, err
	}
	size := s.rpc.message.Snapshot.Size
	n, err := io.CopyBuffer(w, io.LimitReader(data, size), make([]byte, snapshotBuffer))
	if err == nil && n < size {
		err = fmt.Errorf("the snapshot has %d bytes, not %d: %w", n, size, io.ErrUnexpectedEOF)
	}
	if err != nil {
		return wire.Response{}, err
	}
	r := bufio.NewReader(timeoutReader{conn: conn})
	for {
		frame, err := wire.ReadFrame(r, nil, wire.MaxFrameBytes)
		if err != nil {
			return wire.Response{}, err
		}
		responses, err := wire.DecodeResponses(nil, frame)
		if err != nil {
			return wire.Response{}, err
		}
		if len(responses) > 0 {
			return responses[0].Response, nil
		}
	}
}

// receiveSnapshot passes a snapshot to the addressed replica, which reads it from the connection.
func (m *Mux) receiveSnapshot(conn net.Conn, r *bufio.Reader, h wire.Hello) error {
	if err := conn.SetReadDeadline(time.Now().Add(snapshotIOTimeout)); err != nil {
		return nil //nolint:nilerr // the connection is gone already
	}
	data, err := wire.ReadFrame(r, nil, wire.MaxFrameBytes)
	if err != nil {
		if errors.Is(err, wire.ErrProtocol) {
			return err
		}
		return nil
	}
	f, err := wire.DecodeFrame(data)
	if err != nil {
		return err
	}
	message, err := wire.DecodeMessage(f.Body)
	if err != nil {
		return err
	}
	if f.Kind != wire.FrameMessage || message.Kind != wire.MessageSnapshot {
		return fmt.Errorf("%w: expected a snapshot", wire.ErrProtocol)
	}
	body := &snapshotBody{conn: conn, rest: message.Snapshot.Size, r: r}
	done := make(chan wire.Response, 1)
	in := &inboundRequest{
		message: message, bytes: len(data), reader: body, reply: func(a wire.Response) { done <- a },
		sender: []byte(replica.ID{Node: h.Node, Directory: h.Directory, Number: f.Address.From}.ServerID()),
	}
	rejected := wire.RejectNoReplica
	if target := m.receiver(f.Address); target != nil {
		rejected = target.inbox.put(in)
	}
	if rejected != wire.NotRejected {
		done <- wire.Response{Rejected: rejected}
	}
	respondToSnapshot(conn, body, f.ID, done)
	return nil
}

// respondToSnapshot sends keepalives until the response is ready. It sends none until the whole
// snapshot has arrived, because the sender starts reading only after it has finished writing.
func respondToSnapshot(conn net.Conn, body *snapshotBody, id uint64, done <-chan wire.Response) {
	ticker := time.NewTicker(snapshotKeepalive)
	defer ticker.Stop()
	w := timeoutWriter{conn: conn}
	for {
		select {
		case reply := <-done:
			w.Write(wire.AppendResponses(nil, []wire.NumberedResponse{{ID: id, Response: reply}})) //nolint:errcheck // the sender will try again
			return
		case <-ticker.C:
			if !body.complete.Load() {
				continue
			}
			if _, err := w.Write(wire.AppendResponses(nil, nil)); err != nil {
				// The whole snapshot has arrived, so let the restore finish.
				<-done
				return
			}
		}
	}
}

// snapshotBody reads the content of an incoming snapshot.
type snapshotBody struct {
	conn     net.Conn
	r        *bufio.Reader
	rest     int64       // bytes not yet read; used only by Read
	complete atomic.Bool // everything has been read
}

// Read implements io.Reader.
func (b *snapshotBody) Read(p []byte) (int, error) {
	if b.rest == 0 {
		b.complete.Store(true)
		return 0, io.EOF
	}
	if int64(len(p)) > b.rest {
		p = p[:b.rest]
	}
	if err := b.conn.SetReadDeadline(time.Now().Add(snapshotIOTimeout)); err != nil {
		return 0, err
	}
	n, err := b.r.Read(p)
	b.rest -= int64(n)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// timeoutWriter and timeoutReader apply snapshotIOTimeout to each call.
type timeoutWriter struct{ conn net.Conn }

func (w timeoutWriter) Write(p []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(snapshotIOTimeout)); err != nil {
		return 0, err
	}
	return w.conn.Write(p)
}

type timeoutReader struct{ conn net.Conn }

func (r timeoutReader) Read(p []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(snapshotIOTimeout)); err != nil {
		return 0, err
	}
	return r.conn.Read(p)
}
