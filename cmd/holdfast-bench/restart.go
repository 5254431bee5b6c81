package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// setUpRestart restarts each of three nodes in turn while rooms play. The players of each room are
// spread over all nodes, so each restart moves rooms and also closes sockets.
func setUpRestart(ctx context.Context, s *session) error {
	nodes, err := s.startCluster(ctx)
	if err != nil {
		return err
	}
	connect := func(ctx context.Context, i int) (client, error) {
		p := &spectator{nodes: nodes, node: i, path: playerPath("GoRoom", i) + "&" + actor.SessionParameter + "=" + rand.Text()}
		return p, p.do(ctx, 0)
	}
	ticks := load{name: "ticks; a rewound one fails", clients: s.scaled(50) * playersPerRoom, connect: connect}
	s.add(nodes, ticks).during = nodes.rollingRestart
	return nil
}

func (n processCluster) rollingRestart(ctx context.Context) error {
	for _, node := range n {
		if err := node.restart(ctx); err != nil {
			return err
		}
		if err := n.waitSettled(ctx); err != nil {
			return err
		}
	}
	return nil
}

// spectator receives one tick per operation and sends nothing, so only the runtime can restart its room's
// loop. When its socket closes, it resumes its session on the next node.
type spectator struct {
	nodes  processCluster
	node   int
	path   string
	socket *websocket.Conn // nil while disconnected
	tick   int
}

func (p *spectator) do(ctx context.Context, _ int) error {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	data, err := p.receive(ctx)
	for ; err != nil; data, err = p.receive(ctx) {
		p.close()
		p.socket, p.node = nil, p.node+1
		if !retry.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("%s receives no ticks: %w", p.path, err)
		}
	}
	var world struct {
		Tick int `json:"tick"`
	}
	if err := json.Unmarshal(data, &world); err != nil {
		return err
	}
	previous := p.tick
	if p.tick = world.Tick; p.tick <= previous {
		return errFailed
	}
	return nil
}

func (p *spectator) receive(ctx context.Context) (data []byte, err error) {
	if p.socket == nil {
		if p.socket, err = dialSocket(ctx, p.nodes.address(p.node), p.path); err != nil {
			return nil, err
		}
	}
	deadline, _ := ctx.Deadline()
	_ = p.socket.SetReadDeadline(deadline) // a failure shows up in the read
	_, data, err = p.socket.ReadMessage()
	return data, err
}

func (p *spectator) close() {
	if p.socket != nil {
		_ = p.socket.Close()
	}
}
