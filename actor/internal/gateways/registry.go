package gateways

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	pollInterval = time.Second
	// sessionGrace is how long a session can be resumed after its gateway went missing.
	sessionGrace = 30 * time.Second
)

// Registry tracks gateways by start number. It is safe for concurrent use.
type Registry struct {
	dead       func(start uint64) bool // consulted for gateways that are not connected
	standalone bool                    // there are no other nodes
	wake       chan struct{}           // capacity 1; signaled when a gateway goes missing

	mu      sync.RWMutex // guards the following fields
	byStart map[uint64]record.Gateway
	missing map[uint64]*missingGateway
}

// missingGateway is a disconnected gateway that may still hold sockets.
type missingGateway struct {
	since    time.Time
	reported bool // Watch has reported it as dead
}

// NewRegistry returns an empty registry. The dead callback reports whether a gateway will never
// reconnect. standalone is true if the cluster has no other nodes.
func NewRegistry(dead func(start uint64) bool, standalone bool) *Registry {
	return &Registry{
		dead: dead, standalone: standalone, wake: make(chan struct{}, 1),
		byStart: make(map[uint64]record.Gateway), missing: make(map[uint64]*missingGateway),
	}
}

// Add registers a connected gateway, replacing any with the same start number.
func (r *Registry) Add(start uint64, gateway record.Gateway) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byStart[start] = gateway
	delete(r.missing, start)
}

// Remove marks a gateway as missing, unless it has been replaced.
func (r *Registry) Remove(start uint64, gateway record.Gateway) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byStart[start] == gateway {
		delete(r.byStart, start)
		r.missLocked(start)
	}
}

func (r *Registry) missLocked(start uint64) *missingGateway {
	a := r.missing[start]
	if a == nil {
		a = &missingGateway{since: time.Now()}
		r.missing[start] = a
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
	return a
}

// Get returns a connected gateway, or nil.
func (r *Registry) Get(start uint64) record.Gateway {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.byStart[start]
}

// Deliver sends a frame to a gateway, or drops it if the gateway is not connected.
func (r *Registry) Deliver(start uint64, object actor.ID, frame record.Frame) {
	if gateway := r.Get(start); gateway != nil {
		gateway.Deliver(object, frame)
	}
}

// NeedsRetention reports whether frames for a gateway must be retained for replay. A standalone
// node has no failover, so it retains frames only for objects with sessions.
func (r *Registry) NeedsRetention(start uint64, sessions bool) bool {
	if r.standalone && !sessions {
		return false
	}
	gateway := r.Get(start)
	_, attaches := gateway.(record.ReattachingGateway)
	return attaches || gateway == nil
}

// OwnershipEnded notifies the gateways that the ownership epoch of the selected objects has ended.
func (r *Registry) OwnershipEnded(of func(actor.ID) bool) {
	var attachers []record.ReattachingGateway
	r.mu.RLock()
	for _, gateway := range r.byStart {
		if attacher, ok := gateway.(record.ReattachingGateway); ok {
			attachers = append(attachers, attacher)
		}
	}
	r.mu.RUnlock()
	for _, attacher := range attachers {
		attacher.OwnershipEnded(of)
	}
}

// SocketLost reports whether a connection is lost because its gateway is dead. A socket with a
// session counts as lost only after sessionGrace.
func (r *Registry) SocketLost(conn actor.SocketID, session bool) (actor.CloseInfo, bool) {
	start := conn.Gateway()
	if start == 0 { // see record.Detached
		return actor.CloseInfo{Code: 1006, Reason: "the runtime ended the connection"}, true
	}
	if r.Get(start) != nil {
		return actor.CloseInfo{}, false
	}
	dead := r.IsDead(start)
	if dead && !session {
		return LostClose(), true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byStart[start] != nil {
		return actor.CloseInfo{}, false
	}
	a := r.missLocked(start)
	return LostClose(), dead && time.Since(a.since) >= sessionGrace
}

// IsDead reports whether a gateway will never reconnect.
func (r *Registry) IsDead(start uint64) bool {
	return start == 0 || r.Get(start) == nil && r.dead(start)
}

// LostClose describes the end of a socket whose gateway is dead.
func LostClose() actor.CloseInfo {
	return actor.CloseInfo{Code: 1006, Reason: "the node that held the connection is gone"}
}

// DeadGateway identifies a dead gateway. SessionsExpired is set once its sessions can no longer be
// resumed.
type DeadGateway struct {
	Start           uint64
	SessionsExpired bool
}

// collectDead returns the dead gateways that Watch must report, and whether Watch must keep polling.
func (r *Registry) collectDead() (dead []DeadGateway, waiting bool) {
	r.mu.RLock()
	starts := slices.Collect(maps.Keys(r.missing))
	r.mu.RUnlock()
	starts = slices.DeleteFunc(starts, func(start uint64) bool { return !r.IsDead(start) })
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, start := range starts {
		a := r.missing[start]
		if a == nil {
			continue // reconnected
		}
		expired := time.Since(a.since) >= sessionGrace
		if expired {
			delete(r.missing, start)
		}
		if expired || !a.reported {
			a.reported = true
			dead = append(dead, DeadGateway{start, expired})
		}
	}
	return dead, len(r.missing) > 0
}

// Watch calls the lost callback when a gateway is found dead, and again when that gateway's
// sessions expire. Watch runs until the closing channel is closed.
func (r *Registry) Watch(closing <-chan struct{}, lost func(DeadGateway)) {
	timer := time.NewTimer(pollInterval)
	defer timer.Stop()
	for {
		select {
		case <-r.wake:
		case <-closing:
			return
		}
		for waiting := true; waiting; {
			timer.Reset(pollInterval)
			select {
			case <-timer.C:
			case <-closing:
				return
			}
			var dead []DeadGateway
			dead, waiting = r.collectDead()
			for _, gateway := range dead {
				lost(gateway)
			}
		}
	}
}
