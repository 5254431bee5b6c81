package script

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// Bounds of site.renewWithin.
const (
	defaultRenewWithin = 30 * time.Second
	maxRenewWithin     = 5 * time.Minute
)

// openWithin is how long requests wait for a node that has just started and loads its scripts.
const openWithin = 10 * time.Second

// site runs scripts on a node: their Workers answer clients, and their classes are the
// node's, besides those that are compiled in.
type site struct {
	runtime *js.Runtime
	log     *slog.Logger
	native  map[string]actor.Class // whose objects clients reach past the Workers
	own     map[string]actor.Class // that the site has for itself

	renewWithin time.Duration // for which busy objects may go on with the code that they have

	node *holdfast.Node // nil until attach; nothing runs before

	open     chan struct{} // closed when it is known what runs
	opening  sync.Once
	changing sync.Mutex // held while what runs changes
	now      atomic.Pointer[[]running]
	withheld atomic.Pointer[[]claim] // of projects that are deployed and do not load here
	replaced chan struct{}           // closed when no object runs what ran before the last change; guarded by changing
	retiring sync.WaitGroup          // what ran before
	ctx      context.Context
	cancel   context.CancelFunc
}

// release is a bundle that is ready to run.
type release struct {
	hash   string
	bundle *bundle.Bundle
	script *js.Script
	routes routes

	calls  sync.RWMutex // read-locked by each call of the Worker
	closed bool         // guarded by calls
}

func newSite(runtime *js.Runtime, native map[string]actor.Class, log *slog.Logger) *site {
	s := &site{runtime: runtime, log: log, native: maps.Clone(native), open: make(chan struct{}), replaced: make(chan struct{})}
	close(s.replaced)
	s.now.Store(new([]running))
	s.withheld.Store(new([]claim))
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// attach gives the site its node, which has just started.
func (s *site) attach(node *holdfast.Node) {
	s.node = node
	s.runtime.LimitHeaps(node.HeapLimit(), node.AddHeapBytes)
}

// opened lets clients in: it is known what runs, if only that nothing does.
func (s *site) opened() { s.opening.Do(func() { close(s.open) }) }

// load evaluates a bundle. The error has what it threw.
func (s *site) load(ctx context.Context, b *bundle.Bundle, secrets map[string]string) (*release, error) {
	hash, err := b.Hash()
	if err != nil {
		return nil, err
	}
	script, err := s.runtime.Load(ctx, b, js.LoadOptions{Name: nodeName, IDNames: b.IDNames(), Secrets: secrets, Version: hash[:12]})
	if err != nil {
		return nil, err
	}
	return &release{hash: hash, bundle: b, script: script, routes: newRoutes(b.Routes)}, nil
}

// run has the node run one bundle and nothing else. After an error all is as before.
func (s *site) run(ctx context.Context, b *bundle.Bundle) error {
	hash, err := b.Hash()
	if err != nil {
		return err
	}
	if now := *s.now.Load(); len(now) == 1 && now[0].release.hash == hash {
		return nil
	}
	r, err := s.load(ctx, b, nil)
	if err != nil {
		return err
	}
	if err := s.show([]running{{release: r}}); err != nil {
		r.script.Close()
		return err
	}
	return nil
}

// show has the node run this in place of what ran before, which ends when nothing needs it
// any more. After an error all is as before. Objects in memory get the new code when nothing of theirs is under way; their data,
// alarms and hibernating sockets stay.
func (s *site) show(next []running) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	last := *s.now.Load()
	if slices.Equal(last, next) {
		s.opened()
		return nil
	}
	classes := maps.Clone(s.own)
	if classes == nil {
		classes = make(map[string]actor.Class)
	}
	for _, r := range next {
		maps.Copy(classes, r.classes())
	}
	if err := s.node.SetClasses(classes); err != nil {
		return fmt.Errorf("change the scripts of the node: %w", err)
	}
	s.now.Store(&next)
	s.opened()
	before, over := s.replaced, make(chan struct{})
	s.replaced = over
	s.retiring.Go(func() {
		s.renew(last, next)
		<-before
		close(over) // a client that streams from an old Worker keeps only that one
		s.retire(last, next)
	})
	for _, r := range next {
		if !slices.Contains(last, r) {
			s.log.Info("script runs", "script", r.release.bundle.Script, "version", r.release.hash[:12], "percent", cmp.Or(r.percent, 100),
				"classes", strings.Join(r.release.bundle.Classes(), " "))
			s.warnHidden(r.release)
		}
	}
	return nil
}

// warnHidden names the classes of a script without a Worker that clients cannot reach.
func (s *site) warnHidden(r *release) {
	for _, class := range r.bundle.Classes() {
		if _, taken := s.native[class]; taken && !r.script.HasWorker() {
			s.log.Warn("clients reach the class of this name that is compiled in: rename the script's, or give it a Worker",
				"script", r.bundle.Script, "name", class)
		}
	}
}

// renew has the objects whose release is another one now go on with that.
func (s *site) renew(last, next []running) {
	ctx, cancel := context.WithTimeout(s.ctx, s.renewWithin)
	defer cancel()
	now := make(map[string]running)
	for _, r := range next {
		for class := range r.release.script.Classes() {
			now[class] = r
		}
	}
	var renewing sync.WaitGroup
	for _, was := range last {
		for class := range was.release.script.Classes() {
			is := now[class]
			renewing.Go(func() {
				// An error means that the node stops.
				_ = s.node.Reload(ctx, class, func(id actor.ID) bool { return was.of(id[:]) != is.of(id[:]) })
			})
		}
	}
	renewing.Wait()
}

// retire closes the releases that ran and do not any more. No object runs them.
func (s *site) retire(last, next []running) {
	if s.ctx.Err() != nil {
		return // the runtime closes them
	}
	kept := make(map[*release]bool)
	for _, r := range next {
		kept[r.release], kept[r.rest] = true, true
	}
	for _, was := range last {
		for _, r := range []*release{was.release, was.rest} {
			if r == nil || kept[r] {
				continue
			}
			r.calls.Lock()
			r.closed = true
			r.script.Close()
			r.calls.Unlock()
		}
	}
}

// close ends all scripts. The node has stopped.
func (s *site) close() {
	s.opened()
	s.cancel()
	s.runtime.Close()
	s.retiring.Wait()
}

// nodeName returns the name by which a node knows a class of a script. It has a slash, so
// that clients reach the class through the Worker only.
func nodeName(script, class string) string {
	if script == bundle.NativeScript {
		return class
	}
	return script + "/" + class
}
