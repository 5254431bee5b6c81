package relay

import "github.com/holdfast-dev/holdfast/actor"

// socketSet holds a stream's sockets. It is guarded by stream.mu.
type seats map[actor.SocketID]*seat

// accepted returns the sockets that the object has or may have accepted.
func (all seats) accepted() (ids []actor.SocketID) {
	for id, s := range all {
		if s.opening == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// needOwner reports whether any socket is past its handshake.
func (all seats) needOwner() bool {
	for _, s := range all {
		if s.opening == nil {
			return true
		}
	}
	return false
}

// connected returns the sockets that are open at the gateway.
func (all seats) talking() (ids []actor.SocketID) {
	for id, s := range all {
		if s.opening == nil && !s.gone {
			ids = append(ids, id)
		}
	}
	return ids
}

// confirmed returns the last frame, up to limit, that all clients with sessions have confirmed, and
// whether there are any such clients.
func (all seats) confirmed(most uint64) (number uint64, some bool) {
	for _, s := range all {
		if s.confirms() {
			some = true
			most = min(most, s.confirmed)
		}
	}
	return most, some
}

// behind returns the sockets with sessions that have not confirmed the given frame.
func (all seats) behind(number uint64) (late []*seat) {
	for _, s := range all {
		if s.confirms() && s.confirmed < number {
			late = append(late, s)
		}
	}
	return late
}
