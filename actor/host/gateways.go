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
	// gatewayLook is the time between two looks at gateways that are missing.
	gatewayLook = time.Second
	// sessionPatience is how long a socket whose gateway is over waits for its
	// client to resume its session, from when the gateway was first missed.
	sessionPatience = 30 * time.Second
)

// gateways are those whose clients' sockets can be reached now, and what is
// known of the others.
//
// A gateway is connected, missing or over. The sockets of one that is missing
// stay open: it may come back, or another owner be connected to it. Frames for
// them go nowhere, because the node that holds the clients' ends has lost the way to this
// node too: it comes back to attach them, and gets the kept ones then.
type gateways struct {
	over  func(start uint64) bool // asked for gateways that are not connected
	alone bool                    // the node is a cluster by itself
	wake  chan struct{}           // one slot: a gateway is missing

	mu      sync.RWMutex // guards the following fields
	byStart map[uint64]record.Gateway
	missing map[uint64]*absence // objects here may have sockets of theirs
}

// absence is the time that a gateway is missing.
type absence struct {
	since time.Time
	told  bool // it is over, and its sockets without a session are closed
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

// remove makes a gateway missing, unless another took its place.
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

// deliver hands a frame to the gateway of that start, if it is connected.
func (g *gateways) deliver(start uint64, object actor.ID, frame record.Frame) {
	if gateway := g.get(start); gateway != nil {
		gateway.Deliver(object, frame)
	}
}

// keeps reports whether objects keep frames for a gateway, which may ask for them again. The
// gateway of a node that is a cluster by itself asks, if it lives, nobody but that node; then only
// who resumes a session needs what is kept.
func (g *gateways) keeps(start uint64, sessions bool) bool {
	if g.alone && !sessions {
		return false
	}
	gateway := g.get(start)
	_, attaches := gateway.(record.Attacher)
	return attaches || gateway == nil
}

// tellEnded lets the gateways know that the ownership of some objects has ended.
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

// gone reports whether a socket has gone with its gateway, and how it ended. One with
// a session may be resumed for a while.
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

// isOver reports whether a gateway will never be connected again.
func (g *gateways) isOver(start uint64) bool {
	return start == 0 || g.get(start) == nil && g.over(start)
}

func gatewayLost() actor.CloseInfo {
	return actor.CloseInfo{Code: closeLost, Reason: "the node that held the connection is gone"}
}

// overGateway is one that is over; late says that its sessions' time is up, too.
type overGateway struct {
	start uint64
	late  bool
}

// nowOver returns the missing gateways that are over: each once, and once more when
// its sessions' time is up. waiting says that there may be others later.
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
			continue // it has come back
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

// watch calls lost for each gateway that is over, as nowOver returns them, until closing
// is closed.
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
