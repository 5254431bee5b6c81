package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// clusterRooms is the number of rooms in the benchmarks with three nodes.
const clusterRooms = 50

// startPlayers fills rooms with players, who are spread over the nodes and play until stop is called.
func startPlayers(ctx context.Context, rooms int, addresses func() []string) (all []*resumingPlayer, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	all = make([]*resumingPlayer, rooms*playersPerRoom)
	for i := range all {
		path := playerPath("GoRoom", i/playersPerRoom, i%playersPerRoom) + "&" + actor.SessionParameter + "=" + rand.Text()
		all[i] = &resumingPlayer{path: path, node: i, addresses: addresses}
		group.Go(func() { all[i].play(ctx) })
	}
	return all, func() {
		cancel()
		group.Wait()
	}
}

func countRewinds(all []*resumingPlayer) (rewinds int) {
	for _, p := range all {
		p.mu.Lock()
		rewinds += p.rewinds
		p.mu.Unlock()
	}
	return rewinds
}

// awaitTicks waits until every player has received another tick. It returns the longest pause of
// each since the previous call.
func awaitTicks(ctx context.Context, all []*resumingPlayer) (pauses []time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	began := time.Now()
	for _, p := range all {
		pause, ok := p.takePause(began)
		for ; !ok; pause, ok = p.takePause(began) {
			if !retry.Sleep(ctx, tickInterval) {
				return nil, fmt.Errorf("%s receives no ticks: %w", p.path, context.Cause(ctx))
			}
		}
		pauses = append(pauses, pause)
	}
	return pauses, nil
}

// resumingPlayer receives ticks and sends nothing, so only the runtime can restart its room's loop.
// When its socket closes, it resumes its session on the next node.
type resumingPlayer struct {
	path      string
	addresses func() []string
	node      int // owned by play

	mu      sync.Mutex // guards the following fields
	tick    int
	tickAt  time.Time
	pause   time.Duration
	rewinds int
}

func (p *resumingPlayer) play(ctx context.Context) {
	for ; ctx.Err() == nil; p.node++ {
		socket, _, err := dialSocket(ctx, p.addresses()[p.node%members], p.path)
		if err != nil {
			retry.Sleep(ctx, 10*time.Millisecond)
			continue
		}
		p.read(ctx, socket)
	}
}

func (p *resumingPlayer) read(ctx context.Context, socket *websocket.Conn) {
	disconnect := func() { _ = socket.Close() }
	defer disconnect()
	defer context.AfterFunc(ctx, disconnect)()
	for {
		var world struct {
			Tick int `json:"tick"`
		}
		_, data, err := socket.ReadMessage()
		if err != nil || json.Unmarshal(data, &world) != nil {
			return
		}
		now := time.Now()
		p.mu.Lock()
		if world.Tick <= p.tick {
			p.rewinds++
		}
		if !p.tickAt.IsZero() {
			p.pause = max(p.pause, now.Sub(p.tickAt))
		}
		p.tick, p.tickAt = world.Tick, now
		p.mu.Unlock()
	}
}

// takePause returns and resets the longest pause, if a tick has arrived after the given time.
func (p *resumingPlayer) takePause(after time.Time) (pause time.Duration, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.tickAt.After(after) {
		return 0, false
	}
	pause, p.pause = p.pause, 0
	return pause, true
}
