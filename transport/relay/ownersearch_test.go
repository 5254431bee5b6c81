package relay

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// changingResolver reports a change of the owner on demand.
type changingResolver struct {
	localResolver

	mu      sync.Mutex // guards changed
	changed chan struct{}
}

func (r *changingResolver) Owner(actor.ID) (link.ShardOwner, bool, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return link.ShardOwner{Local: true}, true, r.changed
}

func (r *changingResolver) change() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.changed = make(chan struct{})
}

// A new leader is announced one commit before it accepts an attach request. The failed attempts
// before the announcement must not lengthen the wait for it.
func TestOwnerChangeResetsBackoff(t *testing.T) {
	const election, commit = 400 * time.Millisecond, 10 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		owners := &changingResolver{changed: make(chan struct{})}
		c := newStreamFixture(t, owners)
		defer c.relay.Close(t.Context())
		ready := time.Now().Add(election + commit)
		c.host.attachFrom.Store(&ready)
		c.host.gateway.(record.ReattachingGateway).OwnershipEnded(func(actor.ID) bool { return true })
		time.Sleep(election)
		owners.change()
		time.Sleep(2 * commit)
		if c.relay.streams.get(c.id).awaitingOwner() > 0 {
			t.Errorf("the stream has no route %v after the new owner became ready", commit)
		}
	})
}

// A route can fail before the search that found it has ended. The next attempt must wait as long as
// that of a new search.
func TestSearchBacksOffIfRoutesFailAtOnce(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		var attaches atomic.Int64
		lose := func() { c.host.gateway.(record.ReattachingGateway).OwnershipEnded(func(actor.ID) bool { return true }) }
		c.host.attached = func() {
			attaches.Add(1)
			lose()
		}
		lose()
		const period = 2 * reattachPause
		time.Sleep(period)
		if got, limit := attaches.Load(), int64(period/reattachPause)+1; got < 2 || got > limit {
			t.Errorf("%d attach requests in %v, want 2 to %d", got, period, limit)
		}
	})
}
