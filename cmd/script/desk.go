package script

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
)

// desk serves those who deploy to a cluster, and runs what keeps its node up with them.
type desk struct {
	site     *site
	registry registry
	follower *follower
	sessions sessions

	hasNode atomic.Bool        // Attach was called
	stop    context.CancelFunc // of what runs since Attach
	running sync.WaitGroup
}

func newDesk(s *site, ring *keyring, listening *tap) *desk {
	s.own = map[string]actor.Class{deployment.BundleClassName: deployment.BundleClass(), sessionClass: newSessionClass()}
	r := registry{s, ring.keys}
	f := &follower{site: s, registry: r, tap: listening, loaded: make(map[edition]*release), told: make(map[string]deployment.Report)}
	d := &desk{site: s, registry: r, follower: f, sessions: sessions{s, listening}}
	if ring.source != nil {
		ring.source.OnRotation(d.reencrypt)
	}
	return d
}

// reencryptTimeout limits one attempt, since the node's shutdown waits for it.
const reencryptTimeout = 3 * time.Second

func (d *desk) reencrypt() error {
	if !d.hasNode.Load() {
		return errors.New("the node is starting")
	}
	ctx, cancel := context.WithTimeout(d.site.ctx, reencryptTimeout)
	defer cancel()
	return d.registry.reencrypt(ctx)
}

// Attach implements cmd.Attachment. It waits a while for the scripts.
func (d *desk) Attach(ctx context.Context, node *holdfast.Node) error {
	d.site.attach(node)
	d.hasNode.Store(true)
	// Other nodes may need the bundles of which this one now owns the objects.
	if err := node.SetClasses(d.site.own); err != nil {
		return err
	}
	working, stop := context.WithCancel(context.WithoutCancel(ctx))
	d.stop = stop
	d.running.Go(func() { d.follower.follow(working) })
	d.running.Go(func() { d.sessions.send(working) })
	if !d.site.awaitOpen(ctx) {
		d.site.log.Warn("this node serves clients without its scripts: it cannot read them yet")
	}
	if err := d.reencrypt(); err != nil { // the keys may have been changed while the node was down
		d.site.log.Warn("key rotation step not finished: secrets are not re-encrypted yet; retrying", "error", err)
	}
	return ctx.Err()
}

// Close implements cmd.Attachment.
func (d *desk) Close() {
	if d.stop != nil {
		d.stop()
		d.running.Wait()
	}
	d.site.close()
}
