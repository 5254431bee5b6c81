package transport

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

const askAgain = "GET /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\n\r\n"

// A draining server sends "Connection: close" instead of closing idle connections at once.
func TestDrain(t *testing.T) {
	tests := []struct {
		name string
		asks []time.Duration // delay of each client's next request; 0 means never
		took time.Duration   // expected duration of FinishRequests
	}{
		{"no clients", nil, 0},
		{"all ask", []time.Duration{500 * time.Millisecond, 1500 * time.Millisecond}, 1500 * time.Millisecond},
		{"one is quiet for too long", []time.Duration{500 * time.Millisecond, 0}, 2 * time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkDrain(t, test.asks, test.took) })
		})
	}
}

func checkDrain(t *testing.T, asks []time.Duration, want time.Duration) {
	t.Helper()
	x := newTestServer(t, &fakeDispatcher{call: func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
		_, err := io.WriteString(w, "done")
		return err
	}}, memory, ServerConfig{}, gateway.Config{}, MetricHooks{})
	clients := make(chan error, len(asks))
	startedAt := make(chan struct{})
	for _, after := range asks {
		conn, br := x.raw(t, askAgain)
		if readDone(t, br).Close {
			t.Error("a response before StartDrain is the last of its connection")
		}
		if after == 0 {
			clients <- nil
			continue
		}
		go func() {
			<-startedAt
			time.Sleep(after)
			_, err := io.WriteString(conn, askAgain)
			if err == nil && !readDone(t, br).Close {
				t.Errorf("the response %v after StartDrain does not end its connection", after)
			}
			clients <- err
		}()
	}
	synctest.Wait() // the connections are now idle
	x.server.StartDrain()
	began := time.Now()
	close(startedAt)
	if err := x.server.FinishRequests(t.Context()); err != nil {
		t.Error(err)
	}
	if took := time.Since(began).Round(100 * time.Millisecond); took != want {
		t.Errorf("FinishRequests took %v, want %v", took, want)
	}
	for range asks {
		if err := <-clients; err != nil {
			t.Errorf("a connection was closed while its client asked in time: %v", err)
		}
	}
}

// readDone reads a complete response.
func readDone(t *testing.T, from *bufio.Reader) *http.Response {
	t.Helper()
	response, err := http.ReadResponse(from, nil)
	if err != nil {
		t.Error(err)
		return &http.Response{}
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || string(body) != "done" {
		t.Errorf("response = %q, %v, want done", body, err)
	}
	return response
}
