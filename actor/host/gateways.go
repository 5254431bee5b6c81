package host

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// pollInterval is the time between checks of missing gateways.
	gatewayLook = time.Second
	// sessionGrace is how long a session can be resumed after its gateway went missing.
	sessionPatience = 30 * time.Second
)

// Registry tracks gateways by start number. It is safe for concurrent use.
type gateways struct {
	over  func(start uint64) bool // consulted for gateways that are not connected
	alone bool                    // there are no other nodes
	wake  chan struct{}           // capacity 1; a gateway went missing

	mu      sync.RWMutex // guards the following fields
	byStart map[uint64]record.Gateway
	missing map[uint64]*absence
}

// missingGateway is a disconnected gateway that may still hold sockets.
type absence struct {
	since time.Time
	told  bool // Watch has reported it as dead
}

func newGateways(over func(start uint64) bool, alone bool) *gateways {
	return &gateways{
		over: over, alone: alone, wake: make(chan struct{}, 1),
		byStart: make(map[uint64]record.Gateway), missing: make(map[uint64]*absence),
	}
}

func (g *gateways) add(start uint64, gateway record.Gateway) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.byStart[start] = gateway
	delete(g.missing, start)
}

// Remove marks a gateway as missing, unless it has been replaced.
func (g *gateways) remove(start uint64, gateway record.Gateway) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byStart[start] == gateway {
		delete(g.byStart, start)
		g.missLocked(start)
	}
}

func (g *gateways) missLocked(start uint64) *absence {
	a := g.missing[start]
	if a == nil {
		a = &absence{since: time.Now()}
		g.missing[start] = a
	}
	select {
	case g.wake <- struct{}{}:
	default:
	}
	return a
}

func (g *gateways) get(start uint64) record.Gateway {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.byStart[start]
}

// Deliver sends a frame to a gateway, or drops it if the gateway is not connected.
func (g *gateways) deliver(start uint64, object actor.ID, frame record.Frame) {
	if gateway := g.get(start); gateway != nil {
		gateway.Deliver(object, frame)
	}
}

// NeedsRetention reports whether frames for a gateway must be retained for replay. A standalone
// node has no failover, so it retains frames only for objects with sessions.
func (g *gateways) keeps(start uint64, sessions bool) bool {
	if g.alone && !sessions {
		return false
	}
	gateway := g.get(start)
	_, attaches := gateway.(record.Attacher)
	return attaches || gateway == nil
}

// OwnershipEnded notifies the gateways that the ownership epoch of the selected objects has ended.
func (g *gateways) tellEnded(of func(actor.ID) bool) {
	var told []record.Attacher
	g.mu.RLock()
	for _, gateway := range g.byStart {
		if attacher, ok := gateway.(record.Attacher); ok {
			told = append(told, attacher)
		}
	}
	g.mu.RUnlock()
	for _, attacher := range told {
		attacher.OwnershipEnded(of)
	}
}

// SocketLost reports whether a connection was lost with its gateway. One with a session survives
// for a grace period.
func (g *gateways) gone(conn actor.SocketID, session bool) (actor.CloseInfo, bool) {
	start := conn.Gateway()
	if g.get(start) != nil {
		return actor.CloseInfo{}, false
	}
	over := g.isOver(start)
	if over && !session {
		return gatewayLost(), true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byStart[start] != nil {
		return actor.CloseInfo{}, false
	}
	a := g.missLocked(start)
	return gatewayLost(), over && time.Since(a.since) >= sessionPatience
}

// IsDead reports whether a gateway will never reconnect.
func (g *gateways) isOver(start uint64) bool {
	return start == 0 || g.get(start) == nil && g.over(start)
}

func gatewayLost() actor.CloseInfo {
	return actor.CloseInfo{Code: closeLost, Reason: "the node that held the connection is gone"}
}

// Dead identifies a dead gateway. SessionsExpired is set once its sessions can no longer be
// resumed.
type overGateway struct {
	start uint64
	late  bool
}

// collectDead returns the gateways to report, and whether any are still missing.
func (g *gateways) nowOver() (over []overGateway, waiting bool) {
	g.mu.RLock()
	starts := slices.Collect(maps.Keys(g.missing))
	g.mu.RUnlock()
	starts = slices.DeleteFunc(starts, func(start uint64) bool { return !g.isOver(start) })
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, start := range starts {
		a := g.missing[start]
		if a == nil {
			continue // reconnected
		}
		late := time.Since(a.since) >= sessionPatience
		if late {
			delete(g.missing, start)
		}
		if late || !a.told {
			a.told = true
			over = append(over, overGateway{start, late})
		}
	}
	return over, len(g.missing) > 0
}

// Watch calls lost when a gateway is found dead, and again when its sessions expire. It returns
// when closing is closed.
func (g *gateways) watch(closing <-chan struct{}, lost func(overGateway)) {
	timer := time.NewTimer(gatewayLook)
	defer timer.Stop()
	for {
		select {
		case <-g.wake:
		case <-closing:
			return
		}
		for waiting := true; waiting; {
			timer.Reset(gatewayLook)
			select {
			case <-timer.C:
			case <-closing:
				return
			}
			var over []overGateway
			over, waiting = g.nowOver()
			for _, gateway := range over {
				lost(gateway)
			}
		}
	}
}
