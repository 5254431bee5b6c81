package host

import (
	"maps"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
)

// undeliveredCloses holds socket closes until their object's next activation on this node. If the
// shard moves, they are dropped and the gateway reports them to the new owner. The zero value is
// empty.
type undeliveredCloses struct {
	mu       sync.Mutex // guards the following field; leaf lock
	byObject map[actor.ID]map[actor.SocketID]actor.CloseInfo
}

// add saves a close. It checks owned afterwards, so that a race with forget cannot leak the entry.
func (u *undeliveredCloses) add(object actor.ID, socket actor.SocketID, info actor.CloseInfo, owned func() bool) {
	u.mu.Lock()
	if u.byObject == nil {
		u.byObject = make(map[actor.ID]map[actor.SocketID]actor.CloseInfo)
	}
	if u.byObject[object] == nil {
		u.byObject[object] = make(map[actor.SocketID]actor.CloseInfo)
	}
	u.byObject[object][socket] = info
	u.mu.Unlock()
	if !owned() {
		u.take(object)
	}
}

// take removes and returns the closes of an object.
func (u *undeliveredCloses) take(object actor.ID) map[actor.SocketID]actor.CloseInfo {
	u.mu.Lock()
	defer u.mu.Unlock()
	closes := u.byObject[object]
	delete(u.byObject, object)
	return closes
}

// forget drops the closes of the matching objects.
func (u *undeliveredCloses) forget(of func(actor.ID) bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.byObject, func(object actor.ID, _ map[actor.SocketID]actor.CloseInfo) bool { return of(object) })
}

func (u *undeliveredCloses) count() (n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, closes := range u.byObject {
		n += len(closes)
	}
	return n
}
