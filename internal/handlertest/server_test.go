package handlertest

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/gorilla/websocket"
)

// serverAddress is where testdata/interpreter.js finds the server.
const serverAddress = "server:80"

// A server is outside the cluster, and records calls in place of a peer object.
//
//	POST /PEER  records the output in the body
//	GET  /PEER  the outputs so far, or a WebSocket that records and echoes each message
type server struct {
	mu    sync.Mutex
	calls map[string][]json.RawMessage // by path
}

// startServer serves until stop is called. Its WebSockets end when their clients do.
func startServer(listener net.Listener) (stop func()) {
	s := &http.Server{Handler: &server{calls: make(map[string][]json.RawMessage)}}
	s.SetKeepAlivesEnabled(false) // the nodes would keep idle connections
	go s.Serve(listener)
	return func() { s.Close() }
}

func (s *server) record(path string, output []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[path] = append(s.calls[path], output)
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodPost:
		if output, err := io.ReadAll(r.Body); err == nil {
			s.record(r.URL.Path, output)
		}
	case websocket.IsWebSocketUpgrade(r):
		if socket, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			s.echo(r.URL.Path, socket)
		}
	default:
		s.mu.Lock()
		calls := marshal(s.calls[r.URL.Path])
		s.mu.Unlock()
		w.Write(calls)
	}
}

func (s *server) echo(path string, socket *websocket.Conn) {
	defer socket.Close()
	for {
		kind, output, err := socket.ReadMessage()
		if err != nil {
			return
		}
		s.record(path, output)
		_ = socket.WriteMessage(kind, output) // the client may have left, but its earlier messages still count
	}
}
