package load

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/gorilla/websocket"
)

// fakeNode is a minimal in-memory server with an optional injected bug.
type fakeNode struct {
	bug    string
	url    string
	enough chan struct{} // closed after enough requests and messages to expose the bug
	had    sync.Once

	mu       sync.Mutex // guards the following fields
	calls    int
	messages int
	counters map[string]int64
	logs     map[string][]string
	rooms    map[string][]*websocket.Conn
}

func startFake(t *testing.T, bug string) *fakeNode {
	t.Helper()
	f := &fakeNode{
		bug: bug, enough: make(chan struct{}), counters: make(map[string]int64), logs: make(map[string][]string),
		rooms: make(map[string][]*websocket.Conn),
	}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	f.url = server.URL
	return f
}

// ServeHTTP implements http.Handler.
func (f *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parts := strings.Split(strings.TrimPrefix(r.URL.Path, "/ids/"), "/")
	if len(parts) == 1 {
		fmt.Fprintf(w, `{"id":"%016x"}`, rand.Uint64())
		return
	}
	class, object := parts[0], parts[1]
	if class == "ChatRoom" {
		f.join(w, r, object)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	if f.calls >= 300 && f.messages >= 60 {
		f.had.Do(func() { close(f.enough) })
	}
	seldom := f.calls%20 == 0
	if seldom && f.bug == "rejects" {
		reject(w)
		return
	}
	if seldom && f.bug == "breaks" {
		panic(http.ErrAbortHandler)
	}
	var response any
	if class == "Counter" {
		response = f.count(r, object, seldom)
	} else {
		response = f.log(r, object, seldom)
	}
	if seldom && f.bug == "runs what it rejects" && r.Method == http.MethodPost {
		reject(w)
		return
	}
	json.NewEncoder(w).Encode(response)
}

func reject(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "0")
	w.Header().Set("Holdfast-Problem", "not_owner")
	w.WriteHeader(http.StatusServiceUnavailable)
	fmt.Fprint(w, `{"error":{"code":"not_owner"}}`)
}

func (f *fakeNode) count(r *http.Request, object string, seldom bool) any {
	value := f.counters[object]
	switch {
	case r.Method == http.MethodPost:
		value++
		if !seldom || f.bug != "forgets" {
			f.counters[object] = value
		}
	case f.bug == "reads stale" && value > 0:
		value--
	}
	return map[string]any{"value": value}
}

func (f *fakeNode) log(r *http.Request, object string, seldom bool) any {
	if r.Method == http.MethodPost {
		var event struct{ Data string }
		json.NewDecoder(r.Body).Decode(&event)
		version := len(f.logs[object]) + 1
		if !seldom || f.bug != "forgets" {
			f.logs[object] = append(f.logs[object], event.Data)
		}
		return map[string]any{"version": version}
	}
	from, _ := strconv.Atoi(r.URL.Query().Get("from"))
	to, _ := strconv.Atoi(r.URL.Query().Get("to"))
	log := f.logs[object]
	events := []any{}
	for i := from; i <= min(to, len(log)); i++ {
		events = append(events, map[string]any{"data": log[i-1], "version": i})
	}
	version := len(log)
	if f.bug == "reads stale" && version > 0 {
		version--
	}
	return map[string]any{"events": events, "currentVersion": version}
}

// join adds a socket to a room and broadcasts its messages. Every connection begins a new session.
func (f *fakeNode) join(w http.ResponseWriter, r *http.Request, room string) {
	var upgrader websocket.Upgrader
	socket, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return
	}
	defer socket.Close()
	f.mu.Lock()
	f.rooms[room] = append(f.rooms[room], socket)
	write := func(to *websocket.Conn, text string) { to.WriteMessage(websocket.TextMessage, []byte(text)) }
	write(socket, fmt.Sprintf(`H0 {"session":"%x","windowMessages":128,"windowBytes":65536}`, rand.Uint64()))
	f.mu.Unlock()
	for received := 0; ; {
		_, data, err := socket.ReadMessage()
		if err != nil {
			return
		}
		header, payload, _ := strings.Cut(string(data), " ")
		if header[0] != 'M' {
			continue
		}
		received++
		if f.bug == "forgets sessions" && received%3 == 0 {
			return
		}
		if f.bug == "closes sockets" && received%3 == 0 {
			f.mu.Lock() // other goroutines also write to the socket
			socket.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseTryAgainLater, ""))
			f.mu.Unlock()
			return
		}
		f.mu.Lock()
		f.messages++
		for i, member := range f.rooms[room] {
			if f.bug == "leaves a member out" && i == 0 && member != socket && received%3 == 0 {
				continue
			}
			write(member, "M0 "+payload)
			if f.bug == "says it twice" && i == 0 && received%3 == 0 {
				write(member, "M0 "+payload)
			}
		}
		write(socket, "A"+header[1:]+" ")
		f.mu.Unlock()
	}
}
