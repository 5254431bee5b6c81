package gateway

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// reader takes a client's messages until its connection ends. It is the only caller of
// Message and SocketClosed for its socket, so the object hears everything in order. All
// that it has belongs to its goroutine.
type reader struct {
	socket   *socket
	ws       *websocket.Conn
	conn     net.Conn
	reported bool // the dispatcher knows of the end, or does not want to
}

// run is the life of the reader, and of its socket.
func (r *reader) run() {
	s := r.socket
	for {
		m, err := r.next()
		switch {
		case err == nil:
			r.take(m)
		case errors.Is(err, problem.ErrMessageTooLarge):
			s.closeByGateway(websocket.CloseMessageTooBig, "message too large", err)
		case errors.Is(err, problem.ErrNotText):
			s.closeByGateway(websocket.CloseInvalidFramePayloadData, "text is not UTF-8", err)
		default:
			r.stopped(err)
			s.stopDraining()
			r.report()
			r.drain()
			s.finish()
			return
		}
		r.report() // the end may have begun while the reader was busy
	}
}

// next reads a whole message. After problem.ErrMessageTooLarge and problem.ErrNotText reading
// can go on, which is how the peer's Close frame is found.
func (r *reader) next() (actor.Message, error) {
	opcode, body, err := r.ws.NextReader()
	if err != nil {
		return actor.Message{}, err
	}
	s := r.socket
	data, err := s.gateway.arrivals.read(body, s.account, &s.pulse)
	if err != nil {
		return actor.Message{}, err
	}
	if opcode == websocket.TextMessage && !utf8.Valid(data) {
		s.account.Add(-int64(len(data)))
		return actor.Message{}, problem.ErrNotText
	}
	return actor.Message{Kind: record.MessageKind(opcode), Data: data}, nil
}

// take hands a message to the object, or answers it here. A message that comes
// after the socket began to end is dropped: nobody was told that it arrived.
func (r *reader) take(m actor.Message) {
	s, g := r.socket, r.socket.gateway
	if auto := s.member.audience.auto.Load(); auto != nil && m.Kind == actor.Text && string(m.Data) == auto.Request {
		s.account.Add(-int64(len(m.Data)))
		s.out.send(frame{bytes: encodeFrame(websocket.TextMessage, []byte(auto.Reply))})
		g.cfg.Events.AutoReplied()
		return
	}

	s.pulse.pause()
	defer s.pulse.resume()
	number, ok := s.reserve(len(m.Data))
	if !ok {
		s.account.Add(-int64(len(m.Data)))
		return
	}
	g.cfg.Events.MessageIn(len(m.Data))
	if err := g.dispatcher.Message(g.ctx, s.object, s.id, number, m); err != nil {
		code, reason := websocket.CloseInternalServerErr, "the message could not be taken"
		if certainlyLater(err) {
			code, reason = websocket.CloseTryAgainLater, "try again later"
		}
		s.closeByGateway(code, reason, nil)
		g.log.Debug("socket message refused", "object", s.object.String(), "socket", s.id.String(), "error", err)
	}
}

func certainlyLater(err error) bool {
	return errors.Is(err, actor.ErrOverloaded) || errors.Is(err, actor.ErrNotOwner) ||
		errors.Is(err, actor.ErrClosing) || errors.Is(err, context.Canceled)
}

// stopped finds out why nothing more can be parsed. Close frames and protocol
// errors have set the ending already; anything else is a lost link.
func (r *reader) stopped(err error) {
	s := r.socket
	if errors.Is(err, websocket.ErrReadLimit) {
		// gorilla's answer to a length with the highest bit set, the one breach
		// of the protocol for which it makes no Close frame.
		s.refuse(encodeClose(websocket.CloseProtocolError, "bad length"))
	}
	if s.explained() {
		return
	}
	s.lost("the link broke without a Close frame")
	s.gateway.log.Debug("socket lost", "object", s.object.String(), "socket", s.id.String(), "error", err)
}

// report tells the dispatcher of the end, once, if the socket is ending.
func (r *reader) report() {
	if r.reported {
		return
	}
	s := r.socket
	e, ok := s.end()
	if !ok || e.draining {
		return
	}
	r.reported = true
	if !e.byObject {
		s.gateway.ended(s, &e)
	}
	s.gateway.cfg.Events.SocketClosed(s.class, e.info.Code)
}

// drain reads what is still coming until the connection is closed, by the peer
// or by the timer: a connection that is closed with unread bytes is reset, and
// the reset would overtake our Close frame.
func (r *reader) drain() {
	_ = r.conn.SetReadDeadline(time.Time{})
	_, _ = io.Copy(io.Discard, r.conn) // ends with an error or EOF, which is all that is awaited
}
