package gateway

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// socketReader reads from one socket. A single goroutine reports both the messages and the close
// event, so the close event always comes last.
type socketReader struct {
	socket   *socket
	ws       *websocket.Conn
	conn     net.Conn
	slot     *connlimit.SocketSlot // may be nil
	reported bool                  // the close has been reported
	last     uint64                // sequence number of the last message
}

func (r *socketReader) run() {
	s := r.socket
	for {
		m, err := r.next()
		if err == nil {
			r.pace()
		}
		switch {
		case err == nil && s.refresh(m):
		case err == nil && s.sequenced():
			r.dispatchSequenced(m)
		case err == nil:
			r.dispatch(r.last+1, m)
		case errors.Is(err, problem.ErrMessageTooLarge):
			s.closeByGateway(websocket.CloseMessageTooBig, "message too large", err)
		case errors.Is(err, problem.ErrNotText):
			s.closeByGateway(websocket.CloseInvalidFramePayloadData, "text is not UTF-8", err)
		default:
			r.readFailed(err)
			s.stopDraining()
			r.report()
			r.discard()
			r.slot.Release()
			s.finish()
			return
		}
		r.report() // the socket may have started closing meanwhile
	}
}

// next reads a message. After problem.ErrMessageTooLarge or problem.ErrNotText the connection is
// still readable, so the caller can keep reading until the client's Close frame arrives.
func (r *socketReader) next() (actor.Message, error) {
	opcode, body, err := r.ws.NextReader()
	if err != nil {
		return actor.Message{}, err
	}
	s := r.socket
	data, err := s.gateway.buffers.read(body, s.account, &s.liveness)
	if err != nil {
		return actor.Message{}, err
	}
	if opcode == websocket.TextMessage && !utf8.Valid(data) {
		s.account.Add(-int64(len(data)))
		return actor.Message{}, problem.ErrNotText
	}
	return actor.Message{Kind: actor.MessageKind(opcode), Data: data}, nil
}

// paceInterval is how often a reader that waits for its message rate checks whether it has to.
const paceInterval = 250 * time.Millisecond

// pace waits until the client's message rate allows another message. Nothing is read meanwhile, so
// the client gets backpressure. The wait ends early if the message will be dropped anyway.
func (r *socketReader) pace() {
	s := r.socket
	dropped := func() bool {
		reason, closing := s.closeState()
		return closing && !reason.draining
	}
	if r.slot == nil || dropped() {
		return
	}
	wait := r.slot.ReserveMessage()
	if wait == 0 {
		return
	}
	s.liveness.pause()
	defer s.liveness.resume()
	for ; wait > 0 && !dropped(); wait -= paceInterval {
		select {
		case <-time.After(min(wait, paceInterval)):
		case <-s.gateway.ctx.Done():
			return
		}
	}
}

// dispatch passes a message to the object or sends the auto-reply. A closing socket drops the
// message, unless it is draining.
func (r *socketReader) dispatch(number uint64, m actor.Message) {
	s, g := r.socket, r.socket.gateway
	if auto := s.member.group.auto.Load(); auto != nil && m.Kind == actor.Text && string(m.Data) == auto.Request {
		s.account.Add(-int64(len(m.Data)))
		if observer, ok := s.dispatcher.(AutoReplyObserver); ok {
			observer.AutoReplied(s.object, s.id, time.Now())
		}
		s.out.send(frame{bytes: encodeMessage(&record.Frame{Message: actor.Text, Data: []byte(auto.Reply)}, s.sequenced())})
		if s.sequenced() {
			r.last = number
			s.skip(number)
		}
		g.cfg.Events.AutoReplied()
		return
	}

	s.liveness.pause()
	defer s.liveness.resume()
	if !s.reserve(number, len(m.Data)) {
		s.account.Add(-int64(len(m.Data)))
		return
	}
	r.last = number
	g.cfg.Events.MessageIn(len(m.Data))
	if err := s.dispatcher.Message(g.ctx, s.object, s.id, number, m); err != nil {
		code, reason := websocket.CloseInternalServerErr, "message delivery failed"
		if isRetryable(err) {
			code, reason = websocket.CloseTryAgainLater, "try again later"
		}
		s.closeByGateway(code, reason, nil)
		g.log.Debug("socket message rejected", "object", s.object.String(), "socket", s.id.String(), "error", err)
	}
}

func isRetryable(err error) bool {
	return errors.Is(err, actor.ErrOverloaded) || errors.Is(err, actor.ErrNotOwner) ||
		errors.Is(err, actor.ErrClosing) || errors.Is(err, context.Canceled)
}

// readFailed handles the error that ended reading. It treats the connection as lost, unless the
// error was caused by a Close frame or a protocol error.
func (r *socketReader) readFailed(err error) {
	s := r.socket
	if errors.Is(err, websocket.ErrReadLimit) {
		// A frame length has its top bit set. gorilla writes no Close frame for this violation.
		s.protocolError(encodeClose(websocket.CloseProtocolError, "bad length"))
	}
	if s.readErrorExpected() {
		return
	}
	s.lost("connection lost without a Close frame")
	s.gateway.log.Debug("socket lost", "object", s.object.String(), "socket", s.id.String(), "error", err)
}

// report tells the dispatcher, once, that the socket has closed.
func (r *socketReader) report() {
	if r.reported {
		return
	}
	s := r.socket
	e, ok := s.closeState()
	if !ok || e.draining {
		return
	}
	r.reported = true
	if !e.byObject {
		s.gateway.reportClose(s, &e)
	}
	s.gateway.cfg.Events.SocketClosed(s.class, e.info.Code)
}

// discard reads until the connection closes. Closing it with unread data would send a TCP reset,
// which could overtake the Close frame.
func (r *socketReader) discard() {
	_ = r.conn.SetReadDeadline(time.Time{})
	_, _ = io.Copy(io.Discard, r.conn)
}

const (
	// scratchBytes is the size of the pooled buffer for small messages. It is not counted against
	// the memory budget.
	scratchBytes = 4096
	// maxPartSize is the largest step by which a message buffer grows.
	maxPartSize = 256 << 10
	// minProgressBytes is how much of an unfinished message must arrive per ping interval.
	minProgressBytes = maxPartSize
)

// messageBuffers reads client messages into memory.
type messageBuffers struct {
	ctx      context.Context // cancels waits for memory
	maxBytes int
	scratch  sync.Pool // *[]byte of scratchBytes
}

func newMessageBuffers(ctx context.Context, maxBytes int) *messageBuffers {
	return &messageBuffers{ctx: ctx, maxBytes: maxBytes, scratch: sync.Pool{New: func() any { b := make([]byte, scratchBytes); return &b }}}
}

// read returns the whole message. On success its size stays charged to account.
func (a *messageBuffers) read(r io.Reader, account *membudget.Account, p *clientLiveness) ([]byte, error) {
	p.messageProgressed()
	defer p.messageDone()
	scratch, _ := a.scratch.Get().(*[]byte)
	n, err := io.ReadFull(r, *scratch)
	data := slices.Clone((*scratch)[:n])
	a.scratch.Put(scratch)
	switch {
	case n > a.maxBytes:
		return nil, problem.ErrMessageTooLarge
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		account.Add(int64(n))
		return data, nil
	case err != nil:
		return nil, err
	}
	return a.readParts(r, data, account, p)
}

// readParts reads the rest of a large message. It at most doubles the buffer in each step, so a
// client cannot claim memory by merely announcing a length.
func (a *messageBuffers) readParts(r io.Reader, first []byte, account *membudget.Account, p *clientLiveness) ([]byte, error) {
	parts := [][]byte{first}
	size := len(first)
	seen := 0 // size at the last progress report
	counted := int64(size)
	account.Add(counted)
	defer func() { account.Add(-counted) }()
	for {
		account.Wait(a.ctx)
		part := make([]byte, min(size, maxPartSize, a.maxBytes-size+1))
		account.Add(int64(len(part)))
		counted += int64(len(part))
		n, err := io.ReadFull(r, part)
		parts = append(parts, part[:n])
		size += n
		switch {
		case size > a.maxBytes:
			return nil, problem.ErrMessageTooLarge
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			account.Add(int64(size))
			return slices.Concat(parts...), nil
		case err != nil:
			return nil, err
		}
		if size-seen >= minProgressBytes {
			seen = size
			p.messageProgressed()
		}
	}
}
