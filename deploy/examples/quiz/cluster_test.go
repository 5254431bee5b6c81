package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
)

// bot is a player that always answers correctly. Like index.html, it reconnects after losing its
// connection and resends its last answer.
type bot struct {
	cluster *clustertest.Cluster
	name    string
	nodes   []string // in connection order
	resumed int      // number of resumed sessions
	answer  []byte   // last answer sent
	end     View
}

// play runs until the quiz ends, and reports the number of each answered question.
func (b *bot) play(answered chan<- int) {
	for !b.end.Over {
		if socket := b.connect(); socket != nil {
			b.listen(socket, answered)
			socket.Close()
		} else {
			time.Sleep(100 * time.Millisecond)
		}
		b.nodes = append(b.nodes[1:], b.nodes[0])
	}
}

// connect returns nil if the node is down or the room has no owner.
func (b *bot) connect() *websocket.Conn {
	dialer := websocket.Dialer{NetDialContext: b.cluster.Dial, HandshakeTimeout: 5 * time.Second}
	key := "the-session-key-of-player-" + b.name
	url := fmt.Sprintf("ws://%s:80/objects/Room/friday?player=%s&seat=%s&%s=%[3]s", b.nodes[0], b.name, key, actor.SessionParameter)
	socket, resp, err := dialer.Dial(url, nil)
	if err != nil {
		return nil
	}
	if resp.Header.Get(actor.SessionHeader) == "resumed" {
		b.resumed++
	}
	return socket
}

// listen plays until the connection ends.
func (b *bot) listen(socket *websocket.Conn, answered chan<- int) {
	if b.answer != nil {
		_ = socket.WriteMessage(websocket.TextMessage, b.answer) // the next read reports any error
	}
	for last := 0; ; {
		var v View
		if err := socket.ReadJSON(&v); err != nil {
			return
		}
		if b.end = v; v.Over || v.Number == last {
			continue
		}
		last = v.Number
		b.answer, _ = json.Marshal(map[string]int{"number": v.Number, "choice": rightChoice(v)})
		for range 2 { // duplicates must not score twice
			_ = socket.WriteMessage(websocket.TextMessage, b.answer)
		}
		answered <- v.Number
	}
}

// The room's owner is killed during a quiz. Two players stay connected, and the third reconnects.
// Every answer counts exactly once.
func TestQuizSurvivesFailover(t *testing.T) {
	clustertest.Run(t, 3, classes(), func(t *testing.T, c *clustertest.Cluster) {
		var bots []*bot
		var playing sync.WaitGroup
		answered := make(chan int, 100)
		for i, name := range c.Names() {
			b := &bot{cluster: c, name: name, nodes: slices.Concat(c.Names()[i:], c.Names()[:i])}
			bots = append(bots, b)
			playing.Go(func() { b.play(answered) })
		}
		for number := range answered {
			if number == 3 {
				break
			}
		}
		owner := c.Owner("Room", "friday")
		owner.Kill()
		playing.Wait()
		for _, b := range bots {
			if wasThere := b.name == owner.Name(); b.resumed > 0 != wasThere {
				t.Errorf("%s resumed %d times; its node was killed: %t", b.name, b.resumed, wasThere)
			}
			for _, p := range b.end.Players {
				if p.Points != quizLength || p.Rank == 0 {
					t.Errorf("%s sees %s with %d points and rank %d, want %d points and a rank", b.name, p.Name, p.Points, p.Rank, quizLength)
				}
			}
		}
	})
}
