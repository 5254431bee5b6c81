package js

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/internal/assets"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// LoadOptions configure a script on a node.
type LoadOptions struct {
	// Name returns the name under which the node serves a class. If it is nil, the exported name is
	// used.
	Name func(script, class string) string
	// IDNames maps the name of an exported class to the actor.Class.IDName to use for it.
	IDNames map[string]string
	// Version names the bundle in logs.
	Version string
	// Secrets are added to env.
	Secrets map[string]string
	// Services resolves service bindings. If it is nil, their calls fail.
	Services ServiceResolver
}

// Script is a bundle that runs on this node.
type Script struct {
	// These fields do not change after Load.
	runtime *Runtime
	bundle  *bundle.Bundle
	options LoadOptions
	modules map[string]engine.CompiledModule
	targets []callableClass // the bound and exported classes, by class number
	classes map[string]*class
	worker  bool         // the script has a default export
	files   *assets.Site // nil if the bundle has no static files
	stacks  *stackMapper

	closing      context.Context // done once Close is called
	beginClosing context.CancelFunc

	objects    []atomic.Pointer[vm] // the VMs for new activations, indexed by a hash of the object ID
	workers    []atomic.Pointer[vm] // the VMs for Worker requests
	background sync.WaitGroup       // counts running Worker requests and VMs that are closing

	closeMu sync.Mutex // guards noSpawn; unlike mu, it is never held for long
	noSpawn bool       // see spawn

	mu     sync.Mutex // guards the following fields; held while a VM is made
	all    []*vm      // the open VMs
	closed bool
}

// errClosed is returned after the script was closed or replaced.
var errClosed = errors.New("js: the script is closed")

// Load evaluates a bundle. If the script throws, the error includes a source-mapped stack trace. If
// the script does not export a declared class, the error names that class.
func (rt *Runtime) Load(ctx context.Context, b *bundle.Bundle, options LoadOptions) (*Script, error) {
	if err := b.Validate(); err != nil {
		return nil, err
	}
	if err := rt.compile(); err != nil {
		return nil, err
	}
	s := &Script{
		runtime: rt, bundle: b, options: options, modules: make(map[string]engine.CompiledModule),
		classes: make(map[string]*class), stacks: newStackMapper(b), files: assets.New(b),
		objects: make([]atomic.Pointer[vm], rt.cfg.VMs), workers: make([]atomic.Pointer[vm], rt.cfg.Workers),
	}
	s.closing, s.beginClosing = context.WithCancel(context.Background())
	for _, m := range b.Modules {
		if m.Kind != bundle.ModuleJS {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("js: load %s: %w", b.Script, err)
		}
		code, err := engine.Compile(m.Name, string(m.Body))
		if err != nil {
			return nil, fmt.Errorf("js: %s does not compile: %s", b.Script, s.stacks.describe(err))
		}
		s.modules[m.Name] = code
	}
	first, err := s.vmIn(&s.objects[0])
	if err != nil {
		return nil, err
	}
	if err := first.inspect(); err != nil {
		s.Close()
		return nil, err
	}
	if !rt.add(s) {
		s.Close()
		return nil, errClosed
	}
	return s, nil
}

// add registers a script. It reports false if the runtime is closed.
func (rt *Runtime) add(s *Script) bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.scripts != nil {
		rt.scripts[s] = struct{}{}
	}
	return rt.scripts != nil
}

// Classes returns the script's classes, keyed by the names to register with the node.
func (s *Script) Classes() map[string]actor.Class {
	classes := make(map[string]actor.Class, len(s.classes))
	for name, c := range s.classes {
		class := c.actorClass(s.options.IDNames[name])
		if !s.worker && !s.bundle.Private { // an alias would let clients bypass the Worker
			class.Alias = name
		}
		classes[s.nodeName("", name)] = class
	}
	return classes
}

// cpu returns how long an event may execute.
func (s *Script) cpu() time.Duration {
	if limit := s.bundle.CPULimit(); limit > 0 {
		return min(limit, MaxCPU)
	}
	return s.runtime.cfg.CPU
}

// HasWorker reports whether the script has a default export, which ServeWorker calls.
func (s *Script) HasWorker() bool { return s.worker }

// Files returns the handler that serves r from the script's static files, or nil if r is for the
// Worker.
func (s *Script) Files(r *http.Request) http.Handler {
	if s.files == nil || !s.files.Handles(r) {
		return nil
	}
	return s.files
}

// Close closes the WebSockets that the Worker serves, waits for its waitUntil promises, and closes all
// VMs. The script must have no activation and no request in progress.
func (s *Script) Close() {
	s.closeMu.Lock()
	s.noSpawn = true
	s.closeMu.Unlock()
	s.mu.Lock()
	all := s.all
	s.closed = true
	s.mu.Unlock()
	s.beginClosing()
	s.background.Wait()
	for _, v := range all {
		v.close()
	}
	s.runtime.mu.Lock()
	delete(s.runtime.scripts, s)
	s.runtime.mu.Unlock()
}

// workerRequests returns the Worker requests that have not ended.
func (s *Script) workerRequests() (requests []*workerRequest) {
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()
	for _, v := range all {
		v.mu.Lock()
		for member := range v.turnOwners {
			if c, ok := member.(*workerRequest); ok {
				requests = append(requests, c)
			}
		}
		v.mu.Unlock()
	}
	return requests
}

// abort cancels the background work of Worker requests.
func (s *Script) abort() {
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()
	for _, v := range all {
		for _, member := range v.retire() {
			if c, ok := member.(*workerRequest); ok {
				c.fail(errClosed)
			}
		}
	}
}

// discard closes an empty VM in the background, because an uninterruptible turn may still be
// running there.
func (s *Script) discard(v *vm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index := slices.Index(s.all, v); index >= 0 && !s.closed {
		s.all = slices.Delete(s.all, index, index+1)
		s.background.Go(v.close)
	}
}

// assignVM chooses the VM of a new activation.
func (s *Script) assignVM(o *object, id actor.ID) error {
	if !o.class.ownVM {
		return s.join(&s.objects[binary.BigEndian.Uint32(id[len(id)-4:])%uint32(len(s.objects))], o, &o.vm)
	}
	own := new(atomic.Pointer[vm])
	defer own.Store(nil) // retire the VM at once, so that it closes when the object ends
	return s.join(own, o, &o.vm)
}

// join adds p to the VM in slot. It stores that VM in *home before other goroutines can see p.
func (s *Script) join(slot *atomic.Pointer[vm], p turnOwner, home **vm) (err error) {
	for {
		if *home, err = s.vmIn(slot); err != nil || (*home).addTurnOwner(p) {
			return err
		}
	}
}

func (s *Script) vmIn(slot *atomic.Pointer[vm]) (*vm, error) {
	if v := slot.Load(); v != nil {
		return v, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := slot.Load(); v != nil {
		return v, nil
	}
	if s.closed {
		return nil, errClosed
	}
	v, err := s.newVM(slot)
	if err != nil {
		return nil, err
	}
	s.all = append(s.all, v)
	slot.Store(v)
	return v, nil
}

func (s *Script) nodeName(script, class string) string {
	switch {
	case script == bundle.NativeScript || s.options.Name == nil:
		return class
	case script == "":
		script = s.bundle.Script
	}
	return s.options.Name(script, class)
}

// callableClass is a class whose objects the script can call.
type callableClass struct {
	name   string // the name under which the node serves the class
	native bool   // the class is written in Go
}

// classNumber returns the index of a class in targets. Load registers all classes while it creates
// the first VM.
func (s *Script) classNumber(script, class string) int {
	t := callableClass{s.nodeName(script, class), script == bundle.NativeScript}
	if !slices.Contains(s.targets, t) {
		s.targets = append(s.targets, t)
	}
	return slices.Index(s.targets, t)
}

func (s *Script) find(importer, specifier string) (engine.CompiledModule, error) {
	names := []string{specifier}
	if strings.HasPrefix(specifier, ".") {
		names = append(names, path.Join(path.Dir(importer), specifier))
	}
	for _, name := range names {
		if code, ok := s.modules[name]; ok {
			return code, nil
		}
	}
	return engine.CompiledModule{}, fmt.Errorf(
		"no such module %q, imported by %q: it is not in the bundle, and this version of Holdfast does not have it", specifier, importer,
	)
}
