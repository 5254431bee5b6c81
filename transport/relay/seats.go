package relay

import "github.com/holdfast-dev/holdfast/actor"

// socketSet holds a stream's sockets. It is guarded by stream.mu.
type socketSet map[actor.SocketID]*socketState

// accepted returns the sockets that the object has or may have accepted.
func (all socketSet) accepted() (ids []actor.SocketID) {
	for id, s := range all {
		if s.opening == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// needOwner reports whether any socket is past its handshake.
func (all socketSet) needOwner() bool {
	for _, s := range all {
		if s.opening == nil {
			return true
		}
	}
	return false
}

// connected returns the sockets that are open at the gateway.
func (all socketSet) connected() (ids []actor.SocketID) {
	for id, s := range all {
		if s.opening == nil && !s.disconnected {
			ids = append(ids, id)
		}
	}
	return ids
}

// confirmed returns the last frame, up to limit, that all clients with sessions have confirmed, and
// whether there are any such clients.
func (all socketSet) confirmed(limit uint64) (number uint64, some bool) {
	for _, s := range all {
		if s.confirms() {
			some = true
			limit = min(limit, s.confirmed)
		}
	}
	return limit, some
}

// behind returns the sockets with sessions that have not confirmed the given frame.
func (all socketSet) behind(number uint64) (late []*socketState) {
	for _, s := range all {
		if s.confirms() && s.confirmed < number {
			late = append(late, s)
		}
	}
	return late
}
