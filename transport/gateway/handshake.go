package gateway

import (
	"bufio"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// handshakeHeaders lists the headers that an object may not set in a handshake response.
const handshakeHeaders = "Connection,Upgrade,Content-Type,Content-Length,Transfer-Encoding,Trailer," +
	"Sec-Websocket-Accept,Sec-Websocket-Extensions,Sec-Websocket-Protocol"

// Serve handles a WebSocket request for an object. class is the public class name, for metrics. If
// Serve fails and a.Status is zero, nothing has been written. If it fails and a.Status is set, the
// caller must abort the response.
func (g *Gateway) Serve(a *httpio.StatusWriter, r *http.Request, target record.Target, class string) error {
	if err := checkHandshake(r); err != nil {
		return err
	}
	kind, err := kindOf(r)
	if err != nil {
		return err
	}
	s, err := g.register(target, class, kind, requestmeta.ClientIP(r.Context()))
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
	case err != nil || !a.Upgraded:
		return err
	case !s.accepted():
		return s.notOpened()
	}
	connected, err = g.upgrade(a, r, s)
	return err
}

// upgrade completes the handshake and hijacks the connection, which frees net/http's goroutine and
// buffers.
func (g *Gateway) upgrade(a *httpio.StatusWriter, r *http.Request, s *socket) (connected bool, _ error) {
	header := a.Header().Clone()
	for name := range strings.SplitSeq(handshakeHeaders, ",") {
		header.Del(name)
	}
	switch {
	case s.member.protocol != "":
		header.Set("Sec-Websocket-Protocol", s.member.protocol)
	case s.sequenced():
		header.Set("Sec-Websocket-Protocol", host.SequencedProtocol)
	case host.OffersPlainProtocol(r):
		header.Set("Sec-Websocket-Protocol", host.PlainProtocol)
	}
	w := &hijacker{ResponseWriter: a.ResponseWriter}
	rejected := false
	upgrader := websocket.Upgrader{
		WriteBufferPool: &g.headers,
		CheckOrigin:     func(*http.Request) bool { return true }, // already checked by the server
		Error:           func(http.ResponseWriter, *http.Request, int, error) { rejected = true },
	}
	if _, err := upgrader.Upgrade(w, r, header); err != nil {
		g.log.DebugContext(r.Context(), "handshake failed", "socket", s.id.String(), "error", err)
		if rejected {
			return false, problem.ErrHandshake
		}
		return false, nil // the connection failed after it was hijacked
	}
	a.Status = http.StatusSwitchingProtocols
	if s.sequenced() {
		s.locate = locatorOf(r.Context())
		_, _ = w.conn.Write(s.hello()) // precedes the queued frames; after an error, the reader fails too
	}
	granted, _ := r.Context().Value(grantKey{}).(sizedGrant)
	s.account.Add(int64(granted.size))
	s.connect(w.conn, w.early, granted.grant, connlimit.RetainSocketSlot(r.Context()))
	return true, nil
}

// clientKind says what a client does when its connection breaks.
type clientKind uint8

const (
	plainClient     clientKind = iota // nothing: the socket ends
	sessionClient                     // resumes with its session key
	sequencedClient                   // also resends and deduplicates messages; see sequenced.go
)

func kindOf(r *http.Request) (clientKind, error) {
	session, err := host.HasSession(r)
	switch sequenced := host.OffersSequencedProtocol(r); {
	case err != nil:
		return 0, err
	case sequenced && !session:
		return 0, actor.ErrSession
	case sequenced:
		return sequencedClient, nil
	case session:
		return sessionClient, nil
	}
	return plainClient, nil
}

// checkHandshake rejects an invalid handshake before the object is activated.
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

// hijacker takes the bytes that follow the handshake out of net/http's buffer, where gorilla/websocket
// would reject them. A client may send frames without waiting for the response.
type hijacker struct {
	http.ResponseWriter

	conn  net.Conn
	early []byte
}

// Hijack implements http.Hijacker.
func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	h.conn, h.early = conn, make([]byte, rw.Reader.Buffered())
	if _, err := io.ReadFull(rw.Reader, h.early); err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return conn, rw, nil
}

// pendingUpgrade is a WebSocket handshake that a handler may pass on to one object, or accept
// itself. It implements record.Handshake.
type pendingUpgrade struct {
	gateway *Gateway
	client  netip.Addr

	mu     sync.Mutex // guards the following fields
	closed bool       // the handshake has been claimed, or the handler has returned
	socket *socket    // nil unless claimed
}

// ServeRouted is like Serve, but lets a handler choose the object; see [ClaimUpgrade]. If
// the handler relays the object's 101, the client is connected directly to the object. The
// handler may also serve the socket itself; see [record.Handshake]. Any response other than 101
// declines the WebSocket.
func (g *Gateway) ServeRouted(a *httpio.StatusWriter, r *http.Request, handler http.Handler) error {
	if err := checkHandshake(r); err != nil {
		return err
	}
	t := &pendingUpgrade{gateway: g, client: requestmeta.ClientIP(r.Context())}
	connected := false
	defer func() {
		if s := t.close(); s != nil && !connected {
			s.abandon()
		}
	}()
	handler.ServeHTTP(a, r.WithContext(record.WithHandshake(r.Context(), t)))
	s := t.close()
	switch {
	case !a.Upgraded:
		return nil
	case s == nil:
		return problem.ErrNotOpened
	case !s.accepted():
		return s.notOpened()
	}
	var err error
	connected, err = g.upgrade(a, r, s)
	return err
}

// ClaimUpgrade assigns a client's handshake to target and returns the socket ID. r's context must
// derive from the request passed to the handler. The ID is zero if that request was not a
// handshake or has been claimed already. class is the public class name, for metrics.
func ClaimUpgrade(r *http.Request, target record.Target, class string) (actor.SocketID, error) {
	t, ok := record.HandshakeOf(r.Context()).(*pendingUpgrade)
	if !ok {
		return actor.SocketID{}, nil
	}
	kind, err := kindOf(r)
	if err != nil {
		return actor.SocketID{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return actor.SocketID{}, nil
	}
	s, err := t.gateway.register(target, class, kind, requestmeta.ClientIP(r.Context()))
	if err != nil {
		return actor.SocketID{}, err
	}
	t.closed, t.socket = true, s
	return s.id, nil
}

// close prevents further claims and returns the claimed socket, if any.
func (t *pendingUpgrade) close() *socket {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	return t.socket
}
