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
	connecting []*socket                        // accepted, but the upgrade is not complete
	fetching   atomic.Int32                     // requests whose response may still connect one of them
	outbound   map[*outboundSocket]engine.Value // accepted sockets to other objects
}

func (t *socketTable) add(s *socket) {
	if t.connected == nil {
		t.connected = make(map[actor.SocketID]*socket)
	}
	t.connected[s.live.ID()] = s
}

func (t *socketTable) stopConnecting(s *socket) {
	t.connecting = slices.DeleteFunc(t.connecting, func(other *socket) bool { return other == s })
}

// dropUnconnected discards the sockets whose requests ended without an upgrade. They would
// otherwise buffer every later broadcast.
func (t *socketTable) dropUnconnected() {
	for len(t.connecting) > 0 && t.fetching.Load() == 0 {
		t.connecting[0].drop()
	}
}

// upstream returns the socket to which a client's socket is proxied, or nil.
func (t *socketTable) upstream(live *actor.Socket) *actor.ClientSocket {
	if s := t.connected[live.ID()]; s != nil {
		return s.upstream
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
	for _, value := range t.outbound {
		value.Free()
	}
}
