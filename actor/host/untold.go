package host

import (
	"maps"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
)

// untoldCloses are the closes of sockets that could not be told to their objects: the
// gateway is gone, or the activation that was told has ended. An object learns of its own at
// the start of its next activation here. Only the owner keeps them: if another node has
// the object by then, the gateway tells that one. The zero value is ready.
type untoldCloses struct {
	mu       sync.Mutex // guards the following field; a leaf
	byObject map[actor.ID]map[actor.SocketID]actor.CloseInfo
}

// add remembers a close, if the node still owns the object when that is done. owned is asked
// afterwards: the end of an ownership forgets what is there by then, and add what comes later.
func (u *untoldCloses) add(object actor.ID, socket actor.SocketID, info actor.CloseInfo, owned func() bool) {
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

// take returns the closes of an object that learns of them now, or has another
// owner, and forgets them. What is lost after it waits for the next activation.
func (u *untoldCloses) take(object actor.ID) map[actor.SocketID]actor.CloseInfo {
	u.mu.Lock()
	defer u.mu.Unlock()
	closes := u.byObject[object]
	delete(u.byObject, object)
	return closes
}

// forget forgets the closes of all objects that of selects.
func (u *untoldCloses) forget(of func(actor.ID) bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.byObject, func(object actor.ID, _ map[actor.SocketID]actor.CloseInfo) bool { return of(object) })
}

// count returns how many there are.
func (u *untoldCloses) count() (n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, closes := range u.byObject {
		n += len(closes)
	}
	return n
}
