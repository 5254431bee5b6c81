package js

import (
	"slices"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// socketTable has the WebSockets of an object, and keeps their JavaScript objects alive.
type socketTable struct {
	connected  map[actor.SocketID]*socket
	connecting []*socket                 // that are accepted, and whose clients wait for their response
	fetching   atomic.Int32              // requests whose response may still connect one of them
	dialled    map[*dialled]engine.Value // that are accepted
}

func (t *socketTable) keep(s *socket) {
	if t.connected == nil {
		t.connected = make(map[actor.SocketID]*socket)
	}
	t.connected[s.live.ID()] = s
}

func (t *socketTable) stopConnecting(s *socket) {
	t.connecting = slices.DeleteFunc(t.connecting, func(other *socket) bool { return other == s })
}

// dropUnconnected gives up the sockets whose requests have ended without them. They would keep every later broadcast.
func (t *socketTable) dropUnconnected() {
	for len(t.connecting) > 0 && t.fetching.Load() == 0 {
		t.connecting[0].drop()
	}
}

// onward returns the socket to which that of a client was passed on, or nil.
func (t *socketTable) onward(live *actor.Socket) *actor.ClientSocket {
	if s := t.connected[live.ID()]; s != nil {
		return s.onward
	}
	return nil
}

func (t *socketTable) free() {
	for _, s := range t.connected {
		s.value.Free()
	}
	for _, s := range t.connecting {
		s.value.Free()
	}
	for _, value := range t.dialled {
		value.Free()
	}
}
