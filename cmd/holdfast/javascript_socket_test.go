package main

import (
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// A socket from a Worker to an object stays open when the object's owner is killed. The new owner knows
// the time of the last automatic response, also after the object has hibernated.
func TestWorkerSocketSurvivesFailover(t *testing.T) {
	cases := buildProject(t, "../javascript/testdata/cases")
	withJSCluster(t, func(c *jsCluster) {
		c.check(c.deploy(cases, 0))
		room := "r"
		for c.Owner("cases/Room", room).Name() == "a" { // node "a" runs the Worker and must stay up
			room += "r"
		}
		socket, resp, err := (&websocket.Dialer{NetDialContext: c.Dial}).Dial("ws://a:80/relay?id="+room, nil)
		c.check(err)
		defer resp.Body.Close()
		received := make(chan string, 1)
		go func() { // keeps reading, in order to answer pings
			defer close(received)
			for _, data, err := socket.ReadMessage(); err == nil; _, data, err = socket.ReadMessage() {
				received <- string(data)
			}
		}()
		defer socket.Close()
		expect := func(send, want string) {
			if send != "" {
				c.check(socket.WriteMessage(websocket.TextMessage, []byte(send)))
			}
			if got := <-received; got != want {
				c.t.Fatalf("the reply to %q is %q, want %q", send, got, want)
			}
		}
		expect("", "<hello>")
		expect("when", "<never>")
		expect("ping", "<pong>")
		c.Owner("cases/Room", room).Kill()
		time.Sleep(3 * time.Minute)
		expect("when", "<recent true>")
	})
}
