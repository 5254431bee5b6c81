package transport

import (
	"bufio"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/transport/internal/envelope"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// maxRefusalBytes limits the part of a response's body that a refusal repeats.
	maxRefusalBytes = 4 << 10
	// refusalTimeout limits the writing of a refusal.
	refusalTimeout = 2 * time.Second
)

var errRefusalFull = errors.New("transport: the rest of the response to a refused WebSocket is discarded")

// refusalWriter holds back the response to a WebSocket handshake, unless it succeeds. Browsers hide
// that response from the page, so send repeats it in a WebSocket that closes at once.
type refusalWriter struct {
	http.ResponseWriter

	status int // 0 until the handshake has been refused
	body   []byte
}

// asksForRefusal reports whether r is a handshake whose client wants to get errors through the socket.
func asksForRefusal(r *http.Request) bool {
	return r.Header["Sec-Websocket-Protocol"] != nil && r.ContentLength == 0 && websocket.IsWebSocketUpgrade(r) &&
		slices.Contains(websocket.Subprotocols(r), envelope.RefusalProtocol)
}

// WriteHeader implements http.ResponseWriter.
func (w *refusalWriter) WriteHeader(status int) {
	if w.status == 0 && status >= http.StatusOK {
		w.status = status
	}
}

// Write implements http.ResponseWriter. It fails at the limit, which ends a stream.
func (w *refusalWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	n := min(len(p), maxRefusalBytes-len(w.body))
	if w.body = append(w.body, p[:n]...); n < len(p) {
		return n, errRefusalFull
	}
	return n, nil
}

// Flush implements http.Flusher. It sends nothing.
func (*refusalWriter) Flush() {}

// Hijack implements http.Hijacker, for a handshake that succeeds.
func (w *refusalWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// Unwrap lets http.ResponseController reach the connection.
func (w *refusalWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// send completes a refused handshake, reports the response and closes the connection.
//
// Any page can open a WebSocket with the user's cookies, and CORS does not apply. An application's body
// is therefore sent only if the origin is trusted and the response is an error.
func (w *refusalWriter) send(r *http.Request, trusted bool) {
	if w.status == 0 {
		return
	}
	refusal := envelope.Refusal{Problem: w.Header().Get(problem.Header)}
	if refusal.Problem != "" || trusted && w.status >= http.StatusBadRequest {
		refusal.Body = string(w.body)
	}
	payload, _ := json.Marshal(refusal) // cannot fail
	upgrader := websocket.Upgrader{
		HandshakeTimeout: refusalTimeout, CheckOrigin: func(*http.Request) bool { return true },
		Error: func(http.ResponseWriter, *http.Request, int, error) { // no browser sends an invalid handshake
			w.ResponseWriter.WriteHeader(w.status)
			_, _ = w.ResponseWriter.Write(w.body)
		},
	}
	ws, err := upgrader.Upgrade(w, r, http.Header{"Sec-Websocket-Protocol": {host.SequencedProtocol}})
	if err != nil {
		return
	}
	defer func() { _ = ws.Close() }()
	// These fail only if the client is gone.
	_ = ws.SetWriteDeadline(time.Now().Add(refusalTimeout))
	_ = ws.WriteMessage(websocket.TextMessage, append(envelope.AppendHeader(nil, envelope.Refused, uint64(w.status)), payload...))
	_ = ws.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.ClosePolicyViolation, ""))
}
