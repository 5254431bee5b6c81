package gateway

import (
	"bufio"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/httpcall"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// readBufferBytes is what each socket keeps for reading. It must hold a control
// frame; larger reads go past it.
const readBufferBytes = 512

// handshakeHeaders belong to the handshake and may not come from an object.
const handshakeHeaders = "Connection,Upgrade,Content-Type,Content-Length,Transfer-Encoding,Trailer," +
	"Sec-Websocket-Accept,Sec-Websocket-Extensions,Sec-Websocket-Protocol"

// Serve asks the object for a WebSocket. The socket is registered before the object
// runs, so that frames that follow at once on its acceptance are kept. class is the name
// by which the client calls the object's. After an error nothing has been written, unless
// the answer has a status: then it has to be cut off.
func (g *Gateway) Serve(a *httpcall.Answer, r *http.Request, target record.Target, class string) error {
	if err := checkHandshake(r); err != nil {
		return err
	}
	session, err := actor.HasSession(r)
	if err != nil {
		return err
	}
	s, err := g.register(target, class, session, actor.ClientOf(r.Context()))
	if err != nil {
		return err
	}
	connected := false
	defer func() {
		if !connected {
			s.abandon()
		}
	}()
	err = g.dispatcher.Dispatch(a, r, target, s.id)
	switch {
	case err != nil || !a.Switched:
		return err
	case !s.accepted():
		return problem.ErrNotOpened
	}
	connected, err = g.upgrade(a, r, s)
	return err
}

// upgrade writes the handshake and takes over the connection. When it returns,
// net/http's goroutine and buffers of the connection are free.
func (g *Gateway) upgrade(a *httpcall.Answer, r *http.Request, s *socket) (connected bool, _ error) {
	header := a.Header().Clone()
	for name := range strings.SplitSeq(handshakeHeaders, ",") {
		header.Del(name)
	}
	switch {
	case s.member.protocol != "":
		header.Set("Sec-Websocket-Protocol", s.member.protocol)
	case actor.OffersPlainProtocol(r):
		header.Set("Sec-Websocket-Protocol", actor.PlainProtocol)
	}
	w := &wire{socket: s}
	refused := false
	upgrader := websocket.Upgrader{
		ReadBufferSize:  readBufferBytes,
		WriteBufferPool: &g.headers,
		CheckOrigin:     func(*http.Request) bool { return true }, // the doorman did
		Error:           func(http.ResponseWriter, *http.Request, int, error) { refused = true },
	}
	ws, err := upgrader.Upgrade(&hijacker{ResponseWriter: a.ResponseWriter, wire: w}, r, header)
	if err != nil {
		g.log.DebugContext(r.Context(), "handshake failed", "socket", s.id.String(), "error", err)
		if refused {
			return false, problem.ErrHandshake
		}
		return false, nil // the connection has been taken over, and broke
	}
	a.Status = http.StatusSwitchingProtocols
	w.upgraded = true
	ws.SetCloseHandler(func(code int, reason string) error {
		if w.frames.halfStatus {
			s.refuse(encodeClose(websocket.CloseProtocolError, "bad close payload"))
			return nil
		}
		s.peerClosed(code, reason)
		return nil
	})
	ws.SetPingHandler(s.out.answerPing)
	ws.SetPongHandler(func(payload string) error {
		g.confirmed(s, payload)
		return nil
	})
	s.connect(ws, w.Conn)
	return true, nil
}

// checkHandshake refuses what cannot become a socket before an object is woken. A
// body has no place in a handshake, where nothing would bound it.
func checkHandshake(r *http.Request) error {
	version := r.Header.Get("Sec-Websocket-Version")
	key, err := base64.StdEncoding.DecodeString(r.Header.Get("Sec-Websocket-Key"))
	switch {
	case r.Method != http.MethodGet || r.ContentLength != 0 || version == "" || err != nil || len(key) != 16:
		return problem.ErrHandshake
	case version != "13":
		return problem.ErrVersion
	}
	return nil
}

// hijacker hands gorilla our wire in place of the connection itself.
type hijacker struct {
	http.ResponseWriter

	wire *wire
}

// Hijack implements http.Hijacker.
func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	// A client that does not wait for the answer has sent its first frames already.
	h.wire.early = make([]byte, rw.Reader.Buffered())
	if _, err := io.ReadFull(rw.Reader, h.wire.early); err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	h.wire.Conn = conn
	return h.wire, rw, nil
}

// wire is the connection as gorilla sees it. gorilla writes the handshake and
// reads; all that it would write later, which is only the Close frame after a
// protocol error, goes through the socket's queue, so that one writer decides
// the order of all bytes.
type wire struct {
	net.Conn

	socket   *socket
	upgraded bool // set before the reader starts

	// Owned by the reader.
	early  []byte // came with the handshake
	frames frameWatch
}

// Read implements net.Conn and notes that the peer lives.
func (w *wire) Read(p []byte) (int, error) {
	var n int
	var err error
	if len(w.early) > 0 {
		n = copy(p, w.early)
		w.early = w.early[n:]
	} else {
		n, err = w.Conn.Read(p)
	}
	if n > 0 {
		w.socket.pulse.beat()
		w.frames.see(p[:n])
	}
	return n, err
}

// Write implements net.Conn.
func (w *wire) Write(p []byte) (int, error) {
	if !w.upgraded {
		return w.Conn.Write(p)
	}
	w.socket.refuse(p)
	return len(p), nil
}

// SetWriteDeadline implements net.Conn. The writer sets its own.
func (w *wire) SetWriteDeadline(time.Time) error { return nil }
