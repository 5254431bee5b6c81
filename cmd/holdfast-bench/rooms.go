package main

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/gorilla/websocket"
)

const (
	playersPerRoom = 4
	inputInterval  = 100 * time.Millisecond
)

func setUpRooms(ctx context.Context, s *session) error {
	one, err := s.startNode(ctx, nil)
	if err == nil {
		s.add(one, inputs("inputs on one node", one, "GoRoom", s.scaled(100)),
			requests("increments beside them", one, 5, 50*time.Millisecond, incrementPath, manyObjects))
	}
	return err
}

// inputs returns a load of players in rooms that speak the protocol of docs/examples/gameloop.
func inputs(name string, servers processCluster, class string, rooms int) load {
	connect := func(ctx context.Context, i int) (client, error) {
		socket, err := dialSocket(ctx, servers.address(i), playerPath(class, i))
		return &player{socket: socket, seat: i % playersPerRoom}, err
	}
	return load{name: name, clients: rooms * playersPerRoom, interval: inputInterval, connect: connect}
}

func playerPath(class string, player int) string {
	return fmt.Sprintf("/objects/%s/%d?player=p%d", class, player/playersPerRoom, player%playersPerRoom)
}

// player sends an input and reads ticks until one reflects it. That takes half a tick on average.
type player struct {
	socket *websocket.Conn
	seat   int
}

func (p *player) do(_ context.Context, n int) error {
	// The number is unique in the room and has a fixed width, so a tick need not be parsed to find it.
	seq := fmt.Appendf(nil, `"seq":1%d%07d`, p.seat, n)
	if err := p.socket.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"dx":%d,"dy":1,%s}`, n/5%2*2-1, seq)); err != nil {
		return err
	}
	_ = p.socket.SetReadDeadline(time.Now().Add(operationTimeout)) // a failure shows up in the read
	for {
		if _, tick, err := p.socket.ReadMessage(); err != nil || bytes.Contains(tick, seq) {
			return err
		}
	}
}

func (p *player) close() { _ = p.socket.Close() }
