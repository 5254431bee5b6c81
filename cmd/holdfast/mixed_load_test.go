package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/cmd/internal/history"
)

// Size of the load.
const (
	loadCounters      = 24
	loadIncrementers  = 12
	loadAppenders     = 3  // all on one log
	loadChatClients   = 2  // in each room
	loadRooms         = 2  // at a time
	messagesPerClient = 20 // per room; few enough that GET /messages lists them all
)

// mixedLoad runs counter, event log and chat clients at full speed and records their history.
type mixedLoad struct {
	// Immutable.
	url     string
	client  *http.Client
	dialer  *websocket.Dialer
	history *history.History
	prefix  string // makes tokens and room names unique
	enough  int64
	reached chan struct{} // closed when the response count reaches l.enough
	gone    chan struct{} // closed when all clients have exited

	completed atomic.Int64

	mu  sync.Mutex // guards the following field
	err error      // first unexpected response
}

// startLoad runs clients until ctx ends or the node stops. A nil dial uses the real network.
func startLoad(ctx context.Context, t *testing.T, url string, dial dialFunc, h *history.History, prefix string, enough int64) *mixedLoad {
	t.Helper()
	l := &mixedLoad{
		url: url, client: newClient(t, dial), dialer: &websocket.Dialer{NetDialContext: dial},
		history: h, prefix: prefix, enough: enough, reached: make(chan struct{}), gone: make(chan struct{}),
	}
	var workers sync.WaitGroup
	for range loadIncrementers {
		workers.Go(func() { l.increment(ctx) })
	}
	for worker := range loadAppenders {
		workers.Go(func() { l.appendEvents(ctx, worker) })
	}
	for room := range loadRooms {
		for speaker := range loadChatClients {
			workers.Go(func() { l.chat(ctx, room, speaker) })
		}
	}
	go func() {
		workers.Wait()
		close(l.gone)
	}()
	return l
}

// wait waits for all clients and returns the first unexpected response.
func (l *mixedLoad) wait() error {
	<-l.gone
	l.client.CloseIdleConnections()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// done records the outcome of a write and reports whether the client should continue.
func (l *mixedLoad) done(write int, number int64, err error) bool {
	var status *statusError
	if err == nil || errors.As(err, &status) {
		if l.completed.Add(1) == l.enough {
			close(l.reached)
		}
	}
	switch {
	case err == nil:
		l.history.End(write, number)
		return true
	case errors.As(err, &status) && status.status == http.StatusServiceUnavailable:
		l.history.Reject(write)
		return true
	case errors.As(err, &status) && status.status == http.StatusGatewayTimeout && strings.Contains(status.body, "outcome_unknown"):
		return true
	case errors.As(err, &status):
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.err == nil {
			l.err = err
		}
		return false
	default:
		return false // connection lost; unknown outcome
	}
}

func (l *mixedLoad) increment(ctx context.Context) {
	for ctx.Err() == nil {
		object := "Counter/" + strconv.Itoa(rand.IntN(loadCounters))
		write := l.history.Begin(object, "")
		var result struct{ Value int64 }
		err := l.call(ctx, object+"/increment", "", &result)
		if !l.done(write, result.Value, err) {
			return
		}
	}
}

func (l *mixedLoad) appendEvents(ctx context.Context, worker int) {
	for i := 0; ctx.Err() == nil; i++ {
		const object = "EventStore/log"
		token := fmt.Sprintf("%s-%d-%d", l.prefix, worker, i)
		write := l.history.Begin(object, token)
		var result struct{ Version int64 }
		err := l.call(ctx, object+"/events", fmt.Sprintf(`{"eventType":"load","data":%q}`, token), &result)
		if !l.done(write, result.Version, err) {
			return
		}
	}
}

func (l *mixedLoad) call(ctx context.Context, path, body string, result any) error {
	data, err := tryHTTP(ctx, l.client, http.MethodPost, l.url+"/objects/"+path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, result)
}

// chat sends a few messages to each of a series of rooms.
func (l *mixedLoad) chat(ctx context.Context, room, speaker int) {
	for i := 0; ctx.Err() == nil; i++ {
		if !l.chatIn(ctx, fmt.Sprintf("ChatRoom/%s-%d-%d", l.prefix, room, i), speaker) {
			return
		}
	}
}

func (l *mixedLoad) chatIn(ctx context.Context, object string, speaker int) bool {
	socket, response, err := l.dialer.DialContext(ctx, "ws"+strings.TrimPrefix(l.url, "http")+"/objects/"+object, nil)
	if err != nil {
		return false
	}
	response.Body.Close()
	defer socket.Close()
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	defer stop()
	for i := range messagesPerClient {
		token := fmt.Sprintf("%d-%d", speaker, i)
		write := l.history.Begin(object, token)
		if !l.done(write, 0, sendChat(socket, token)) {
			return false
		}
	}
	return true
}

// sendChat sends a message and waits for its echo.
func sendChat(socket *websocket.Conn, text string) error {
	if err := socket.WriteJSON(map[string]string{"type": "chat", "username": "load", "text": text}); err != nil {
		return err
	}
	for {
		var received struct{ Type, Text string }
		if err := socket.ReadJSON(&received); err != nil {
			return err
		}
		if received.Type == "chat" && received.Text == text {
			return nil
		}
	}
}

// checkHistory compares the stored state of all written objects with the history.
func checkHistory(ctx context.Context, client *http.Client, url string, ops []history.Op) error {
	var errs []error
	for object, writes := range history.ByObject(ops) {
		class, _, _ := strings.Cut(object, "/")
		var err error
		switch class {
		case "Counter":
			var stored struct{ Value int64 }
			if err = fetch(ctx, client, url+"/objects/"+object+"/get", &stored); err == nil {
				err = history.CheckCounter(writes, stored.Value).Err()
			}
		case "EventStore":
			var stored struct {
				Events []struct {
					Data    string
					Version int64
				}
			}
			if err = fetch(ctx, client, url+"/objects/"+object+"/events", &stored); err == nil {
				var log []history.LogEntry
				for _, event := range stored.Events {
					log = append(log, history.LogEntry{Token: event.Data, Number: event.Version})
				}
				err = history.CheckLog(writes, log).Err()
			}
		case "ChatRoom":
			var stored struct{ Messages []struct{ Text string } }
			if err = fetch(ctx, client, url+"/objects/"+object+"/messages", &stored); err == nil {
				var log []history.LogEntry
				for _, message := range stored.Messages {
					log = append(log, history.LogEntry{Token: message.Text})
				}
				err = history.CheckLog(writes, log).Err()
			}
		default:
			err = fmt.Errorf("object %s: no checker for its class", object)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func fetch(ctx context.Context, client *http.Client, url string, result any) error {
	data, err := tryHTTP(ctx, client, http.MethodGet, url, "")
	if err != nil {
		return err
	}
	return json.Unmarshal(data, result)
}
