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

// LoadOptions say how a node knows the classes of a script.
type LoadOptions struct {
	// Name returns the name under which the node serves a class of a script; nil: its own.
	Name func(script, class string) string
	// IDNames are the names from which IDs derive, by class. Without one it is the class's
	// name at the node, see actor.Class.IDName.
	IDNames map[string]string
	// Version names the bundle in logs.
	Version string
	// Secrets are further variables of env.
	Secrets map[string]string
}

// Script is a bundle that runs on this node.
type Script struct {
	// Fixed by Load.
	runtime *Runtime
	bundle  *bundle.Bundle
	options LoadOptions
	modules map[string]engine.Code
	targets []target // the classes that env reaches, and the script's own, by number
	classes map[string]*class
	worker  bool         // it has a default export
	files   *assets.Site // nil: there are none
	stacks  *stacks

	objects    []atomic.Pointer[vm] // where new objects live, by ID
	workers    []atomic.Pointer[vm] // where calls of the Worker run
	background sync.WaitGroup       // calls of the Worker, and VMs that are being closed

	mu     sync.Mutex // guards the following fields; held while a VM is made
	all    []*vm      // that are not closed
	closed bool
}

// errClosed is returned for a script whose node stops, or has given it up.
var errClosed = errors.New("js: the script is closed")

// Load evaluates a bundle, and returns it ready to run. The error has what the script threw,
// with the places in its sources, or names the classes that it does not export.
func (rt *Runtime) Load(ctx context.Context, b *bundle.Bundle, options LoadOptions) (*Script, error) {
	if err := b.Check(); err != nil {
		return nil, err
	}
	if err := rt.compile(); err != nil {
		return nil, err
	}
	s := &Script{
		runtime: rt, bundle: b, options: options, modules: make(map[string]engine.Code),
		classes: make(map[string]*class), stacks: newStacks(b), files: assets.New(b),
		objects: make([]atomic.Pointer[vm], rt.cfg.VMs), workers: make([]atomic.Pointer[vm], rt.cfg.Workers),
	}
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

// add reports false if the runtime is closed.
func (rt *Runtime) add(s *Script) bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.scripts != nil {
		rt.scripts[s] = struct{}{}
	}
	return rt.scripts != nil
}

// Classes returns the classes by the names under which a node is to serve them.
func (s *Script) Classes() map[string]actor.Class {
	classes := make(map[string]actor.Class, len(s.classes))
	for name, c := range s.classes {
		class := c.actorClass(s.options.IDNames[name])
		if !s.worker { // else the class trusts its Worker to be the only way in
			class.Alias = name
		}
		classes[s.nodeName("", name)] = class
	}
	return classes
}

// cpu returns how long an event may execute.
func (s *Script) cpu() time.Duration {
	if limit := s.bundle.CPU(); limit > 0 {
		return min(limit, MaxCPU)
	}
	return s.runtime.cfg.CPU
}

// HasWorker reports whether the script has a default export, which ServeWorker calls.
func (s *Script) HasWorker() bool { return s.worker }

// Files returns what answers a request by the static files of the script, and nil if it is for the Worker.
func (s *Script) Files(r *http.Request) http.Handler {
	if s.files == nil || !s.files.Claims(r) {
		return nil
	}
	return s.files
}

// Close ends all VMs, after what the Worker has given to waitUntil. No object of the script may be in memory, and no call
// under way.
func (s *Script) Close() {
	s.mu.Lock()
	all := s.all
	s.closed = true
	s.mu.Unlock()
	s.background.Wait()
	for _, v := range all {
		v.close()
	}
	s.runtime.mu.Lock()
	delete(s.runtime.scripts, s)
	s.runtime.mu.Unlock()
}

// abort ends what calls of the Worker have left.
func (s *Script) abort() {
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()
	for _, v := range all {
		for _, member := range v.retire() {
			if c, ok := member.(*invocation); ok {
				c.fail(errClosed)
			}
		}
	}
}

// discard closes a VM in which nothing lives. It does not wait, since a turn that cannot be interrupted may still run there.
func (s *Script) discard(v *vm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index := slices.Index(s.all, v); index >= 0 && !s.closed {
		s.all = slices.Delete(s.all, index, index+1)
		s.background.Go(v.close)
	}
}

// house gives an object that comes into memory its VM.
func (s *Script) house(o *object, id actor.ID) error {
	if !o.class.alone {
		return s.join(&s.objects[binary.BigEndian.Uint32(id[len(id)-4:])%uint32(len(s.objects))], o, &o.vm)
	}
	own := new(atomic.Pointer[vm])
	defer own.Store(nil) // so it is closed after the object
	return s.join(own, o, &o.vm)
}

// join has a party live in the VM of a slot. home is set to that before others can find the party there.
func (s *Script) join(slot *atomic.Pointer[vm], p party, home **vm) (err error) {
	for {
		if *home, err = s.vmIn(slot); err != nil || (*home).join(p) {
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

// nodeName returns the name of a class at the node.
func (s *Script) nodeName(script, class string) string {
	switch {
	case script == bundle.NativeScript || s.options.Name == nil:
		return class
	case script == "":
		script = s.bundle.Script
	}
	return s.options.Name(script, class)
}

// target is a class that a script reaches.
type target struct {
	name   string // at the node
	native bool   // it is written in Go
}

// target returns the number of a class. The first VM, which Load makes, asks for all.
func (s *Script) target(script, class string) int {
	t := target{s.nodeName(script, class), script == bundle.NativeScript}
	if !slices.Contains(s.targets, t) {
		s.targets = append(s.targets, t)
	}
	return slices.Index(s.targets, t)
}

// find returns the module that an import means.
func (s *Script) find(importer, specifier string) (engine.Code, error) {
	names := []string{specifier}
	if strings.HasPrefix(specifier, ".") {
		names = append(names, path.Join(path.Dir(importer), specifier))
	}
	for _, name := range names {
		if code, ok := s.modules[name]; ok {
			return code, nil
		}
	}
	return engine.Code{}, fmt.Errorf(
		"no such module %q, imported by %q: it is not in the bundle, and this version of Holdfast does not have it", specifier, importer,
	)
}
