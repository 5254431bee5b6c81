package raftnet

import (
	"bufio"
	"cmp"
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
	"golang.org/x/time/rate"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

const (
	// maxSnapshotsSent and maxSnapshotsReceived limit the shard snapshots that a node transfers
	// concurrently. Others wait. The rebalancer moves one large shard per node at a time, which leaves
	// room for followers that have fallen behind.
	maxSnapshotsSent     = 4
	maxSnapshotsReceived = 2
	// snapshotIOTimeout is how long either side waits to hear from the other.
	snapshotIOTimeout = 10 * time.Second
	// snapshotKeepalive is the interval between the receiver's keepalive frames.
	snapshotKeepalive = time.Second
	// snapshotChunkBytes limits a chunk, which is the unit of pacing.
	snapshotChunkBytes = 64 << 10
	chunkHeaderBytes   = 4
)

// snapshotLimiter limits the snapshots of a node in one direction. The zero value imposes no limits.
type snapshotLimiter struct {
	slots chan struct{} // semaphore for active transfers
	bytes *rate.Limiter
}

func newSnapshotLimiter(transfers int, bytesPerSecond int64) snapshotLimiter {
	l := snapshotLimiter{slots: make(chan struct{}, transfers)}
	if bytesPerSecond > 0 {
		// A burst of several chunks makes up for timers that fire late.
		l.bytes = rate.NewLimiter(rate.Limit(bytesPerSecond), 4*snapshotChunkBytes)
	}
	return l
}

// of returns the limits for a group. The control group has none: its snapshots are small, and a new
// node needs one before it can do anything else.
func (l snapshotLimiter) of(group wire.GroupID) snapshotLimiter {
	if group == wire.ControlGroup {
		return snapshotLimiter{}
	}
	return l
}

// acquire waits for a slot. If it returns true, the caller must call release.
func (l snapshotLimiter) acquire(ctx context.Context) bool {
	if l.slots == nil {
		return true
	}
	select {
	case l.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (l snapshotLimiter) release() {
	if l.slots != nil {
		<-l.slots
	}
}

// pace waits until a chunk of n bytes may pass.
func (l snapshotLimiter) pace(ctx context.Context, n int) error {
	if l.bytes == nil {
		return nil
	}
	return l.bytes.WaitN(ctx, n)
}

// errSnapshotRejected means that the follower has newer state or failed to restore the snapshot.
var errSnapshotRejected = errors.New("cluster: the follower rejected the snapshot")

// snapshotStream is an outgoing snapshot on its own connection. The sender writes a message frame
// and the content in chunks, each preceded by its length. An empty chunk ends the content. Meanwhile
// the receiver sends empty keepalive frames, and finally the response.
type snapshotStream struct {
	rpc    *outboundRPC
	limits snapshotLimiter
	ctx    context.Context
	cancel context.CancelFunc

	sent atomic.Int64 // bytes of content

	mu   sync.Mutex // guards the following field
	conn net.Conn
}

// sendSnapshot streams a snapshot and waits until the peer has restored it or leadership is lost. size
// is the length of data, or 0 if that is unknown.
func (t *Transport) sendSnapshot(id raft.ServerID, m wire.Message, data io.Reader, size int64) (_ wire.Response, sent int64, _ error) {
	to, err := t.ids.parse(id)
	if err != nil {
		return wire.Response{}, 0, err
	}
	if m.Size() > wire.MaxFrameBytes-wire.FrameOverhead {
		return wire.Response{}, 0, errRPCTooLarge
	}
	s := &snapshotStream{rpc: &outboundRPC{transport: t, to: to, id: id, message: m}, limits: t.mux.sending.of(t.group)}
	s.ctx, s.cancel = context.WithCancel(t.mux.ctx)
	defer s.cancel()
	if !t.mux.snapshots.add(s) {
		return wire.Response{}, 0, errMuxClosed
	}
	defer t.mux.snapshots.drop(s)
	t.mux.tickSoon()
	reply, err := s.run(data, size)
	if err == nil && reply.Rejected != wire.NotRejected {
		err = fmt.Errorf("%w: %v", errRPCRejected, reply.Rejected)
	}
	if err != nil {
		return wire.Response{}, s.sent.Load(), fmt.Errorf("cluster: send snapshot to %s: %w", id, err)
	}
	return reply, s.sent.Load(), nil
}

// SnapshotProgress reports whether a snapshot for a follower is waiting, being sent or being restored,
// and how many of its bytes have been sent.
func (t *Transport) SnapshotProgress(id raft.ServerID) (sent int64, ok bool) {
	for _, s := range t.mux.snapshots.list() {
		if s.rpc.transport == t && s.rpc.id == id {
			return s.sent.Load(), true
		}
	}
	return 0, false
}

type outgoingSnapshotSet struct {
	mu      sync.Mutex // guards the following fields
	streams map[*snapshotStream]struct{}
	closed  bool
}

func newSnapshotStreams() *outgoingSnapshotSet {
	return &outgoingSnapshotSet{streams: make(map[*snapshotStream]struct{})}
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

func (s *snapshotStream) run(data io.Reader, size int64) (wire.Response, error) {
	if !s.limits.acquire(s.ctx) {
		return wire.Response{}, errRPCCanceled
	}
	defer s.limits.release()
	m := s.rpc.transport.mux
	conn, err := m.dialPeer(s.ctx, m.cfg.Dial, s.rpc.to.Node, wire.ConnSnapshot)
	if err != nil {
		return wire.Response{}, err
	}
	if !s.adopt(conn) {
		s.abort()
		return wire.Response{}, errRPCCanceled
	}
	// Writes have no deadline, because the receiver may make them wait. Its keepalives show that it is there.
	var writing sync.WaitGroup
	var contentErr error
	writing.Go(func() {
		if contentErr = s.write(conn, data, size); contentErr != nil {
			s.abort()
		}
	})
	reply, err := readSnapshotResponse(conn)
	s.abort()
	writing.Wait()
	if err != nil {
		return wire.Response{}, cmp.Or(contentErr, err)
	}
	return reply, nil
}

// write sends the message and the content. It returns only errors of the content: after a network
// error, the response or its absence tells what happened.
func (s *snapshotStream) write(conn net.Conn, data io.Reader, size int64) error {
	head := binary.AppendUvarint(wire.AppendAddress(wire.BeginFrame(nil, wire.FrameMessage), s.rpc.address()), 1)
	w := &chunkWriter{stream: s, conn: conn, chunk: make([]byte, chunkHeaderBytes, chunkHeaderBytes+snapshotChunkBytes)}
	_, w.err = conn.Write(wire.EndFrame(wire.AppendMessage(head, &s.rpc.message), 0))
	n, err := io.Copy(w, data)
	switch {
	case w.err != nil:
		return nil //nolint:nilerr // see above
	case err != nil:
		return err
	case size > 0 && n != size:
		return fmt.Errorf("the snapshot has %d bytes, not %d: %w", n, size, io.ErrUnexpectedEOF)
	}
	if len(w.chunk) > chunkHeaderBytes {
		w.flush()
	}
	w.flush()
	return nil
}

// chunkWriter divides the content of a snapshot into chunks, and paces them.
type chunkWriter struct {
	stream *snapshotStream
	conn   net.Conn
	chunk  []byte // space for the header, then the content so far
	err    error  // the first
}

// Write implements io.Writer.
func (w *chunkWriter) Write(p []byte) (written int, _ error) {
	for written < len(p) && w.err == nil {
		n := min(len(p)-written, cap(w.chunk)-len(w.chunk))
		w.chunk, written = append(w.chunk, p[written:written+n]...), written+n
		if len(w.chunk) == cap(w.chunk) {
			w.flush()
		}
	}
	return written, w.err
}

func (w *chunkWriter) flush() {
	n := len(w.chunk) - chunkHeaderBytes
	binary.BigEndian.PutUint32(w.chunk, uint32(n))
	if w.err == nil {
		w.err = w.stream.limits.pace(w.stream.ctx, n)
	}
	if w.err == nil {
		_, w.err = w.conn.Write(w.chunk)
	}
	if w.err == nil {
		w.stream.sent.Add(int64(n))
	}
	w.chunk = w.chunk[:chunkHeaderBytes]
}

func readSnapshotResponse(conn net.Conn) (wire.Response, error) {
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
		return nil // the connection is gone already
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
	ctx, cancel := context.WithCancel(m.ctx)
	defer cancel()
	body := &snapshotBody{ctx: ctx, conn: conn, r: r, limits: m.receiving.of(f.Address.Group)}
	in := &inboundRequest{
		message: message, bytes: len(data), snapshot: body,
		sender: []byte(replica.ID{Node: h.Node, Directory: h.Directory, Number: f.Address.From}.ServerID()),
	}
	done := make(chan wire.Response, 1)
	go func() { done <- m.installSnapshot(ctx, f.Address, in) }()
	ticker := time.NewTicker(snapshotKeepalive)
	defer ticker.Stop()
	w := timeoutWriter{conn: conn}
	for {
		select {
		case reply := <-done:
			w.Write(wire.AppendResponses(nil, []wire.NumberedResponse{{ID: f.ID, Response: reply}})) //nolint:errcheck // the sender will try again
			return nil
		case <-ticker.C:
			if _, err := w.Write(wire.AppendResponses(nil, nil)); err != nil {
				cancel() // a restore of a complete snapshot still finishes
				<-done
				return nil // the connection is gone
			}
		}
	}
}

// installSnapshot waits for a slot, and then for the replica to read and restore the snapshot.
func (m *Mux) installSnapshot(ctx context.Context, to wire.ReplicaRoute, in *inboundRequest) wire.Response {
	if !in.snapshot.limits.acquire(ctx) {
		return wire.Response{Rejected: wire.RejectBusy}
	}
	defer in.snapshot.limits.release()
	target := m.receiver(to)
	if target == nil {
		return wire.Response{Rejected: wire.RejectNoReplica}
	}
	done := make(chan wire.Response, 1)
	in.reply = func(reply wire.Response) { done <- reply }
	in.snapshot.state = target.state.Load().state
	if rejected := target.inbox.put(in); rejected != wire.NotRejected {
		return wire.Response{Rejected: rejected}
	}
	return <-done
}

// snapshotBody reads the content of an incoming snapshot. It is used by Raft's main loop.
type snapshotBody struct {
	ctx    context.Context
	conn   net.Conn
	r      *bufio.Reader
	limits snapshotLimiter
	state  func() raft.RaftState
	// request gets its Size when the content ends. The sender does not know the size in advance, and
	// Raft compares it only afterwards.
	request *raft.InstallSnapshotRequest

	rest int // of the current chunk
	size int64
	err  error // the first, or io.EOF
}

// Read implements io.Reader. Unless the content is complete, its error matches io.ErrUnexpectedEOF.
func (b *snapshotBody) Read(p []byte) (n int, _ error) {
	if b.err != nil {
		return 0, b.err
	}
	var err error
	if b.rest == 0 {
		if err = b.nextChunk(); err == nil && b.rest == 0 {
			b.request.Size, b.err = b.size, io.EOF
			return 0, b.err
		}
	}
	if err == nil {
		n, err = b.r.Read(p[:min(len(p), b.rest)])
		b.rest, b.size = b.rest-n, b.size+int64(n)
	}
	if err != nil {
		b.err = fmt.Errorf("%w of a snapshot: %s", io.ErrUnexpectedEOF, err.Error()) // must not match io.EOF
	}
	return n, b.err
}

func (b *snapshotBody) nextChunk() error {
	if b.state() == raft.Shutdown { // Raft would otherwise wait for the rest
		return raft.ErrRaftShutdown
	}
	var header [chunkHeaderBytes]byte
	if err := b.conn.SetReadDeadline(time.Now().Add(snapshotIOTimeout)); err != nil {
		return err
	}
	if _, err := io.ReadFull(b.r, header[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(header[:])
	if n > snapshotChunkBytes {
		return fmt.Errorf("%w: chunk of %d bytes", wire.ErrProtocol, n)
	}
	b.rest = int(n)
	return b.limits.pace(b.ctx, b.rest)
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
