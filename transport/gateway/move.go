package gateway

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// minMoveWindow is the shortest resume window that leaves a moved client time for a few attempts.
const minMoveWindow = 10 * time.Second

// movable reports whether the client would resume its session without losing a message.
func (s *socket) movable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sequenced() && s.member.movable
}

// Sockets returns the number of client sockets, including those that are opening or closing.
func (g *Gateway) Sockets() int {
	g.pinger.mu.Lock()
	defer g.pinger.mu.Unlock()
	return g.pinger.open
}

// MoveSessions asks up to n clients to reconnect, so that they may reach another node, and returns how
// many it has asked. It closes their sockets with 1012 at even intervals over the given period, or until
// ctx ends.
//
// Only sequenced sockets that can be resumed are closed, because other clients could lose a message. The
// oldest go first, so a client that comes back to this node is the last to be asked again.
func (g *Gateway) MoveSessions(ctx context.Context, n int, period time.Duration) (moved int) {
	var movable []*socket
	for slot := range g.sockets.slots {
		for _, s := range g.sockets.slots[slot].list() {
			if s.movable() && s.isOpen() {
				movable = append(movable, s)
			}
		}
	}
	number := func(s *socket) uint64 { return binary.BigEndian.Uint64(s.id[8:]) }
	slices.SortFunc(movable, func(a, b *socket) int { return cmp.Compare(number(a), number(b)) })
	movable = movable[:min(n, len(movable))]
	began := time.Now()
	for i, s := range movable {
		if !retry.Sleep(ctx, period*time.Duration(i+1)/time.Duration(len(movable))-time.Since(began)) {
			break
		}
		if s.isOpen() {
			s.closeByGateway(websocket.CloseServiceRestart, "reconnect to balance the load", nil)
			g.cfg.Events.SessionMoved()
			moved++
		}
	}
	return moved
}
