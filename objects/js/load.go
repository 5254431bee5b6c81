package js

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// load installs the global API and the bindings, and evaluates the script.
func (v *vm) load() error {
	var err error
	v.web, err = v.script.runtime.web.Install(v.js, webAPIHost{v})
	if err != nil {
		return fmt.Errorf("js: install the web API: %w", err)
	}
	classes, err := v.loadPrelude()
	if err != nil {
		return fmt.Errorf("js: install the prelude: %w", err)
	}
	defer classes.Free()
	if err := v.makeEnv(); err != nil {
		return err
	}
	if err := v.provide(classes); err != nil {
		return fmt.Errorf("js: provide the modules of %s: %w", v.script.bundle.Script, err)
	}
	v.exports, err = v.evaluate(v.script.modules[v.script.bundle.Main])
	if err != nil {
		return fmt.Errorf("js: %s failed to load: %s", v.script.bundle.Script, v.script.stacks.describe(err))
	}
	return nil
}

// evaluate runs a module and returns its exports.
func (v *vm) evaluate(code engine.CompiledModule) (engine.Value, error) {
	exports, done, err := v.js.Load(code)
	if err != nil {
		return engine.Undefined(), err
	}
	failure := errors.New("a top-level await never resolves")
	if err = v.await(done, func(_ engine.Value, err error) { failure = err }); err == nil {
		err = failure
	}
	if err != nil {
		exports.Free()
		return engine.Undefined(), err
	}
	return exports, nil
}

// loadPrelude evaluates prelude.js with the host functions, and returns its result.
func (v *vm) loadPrelude() (engine.Value, error) {
	exports, err := v.evaluate(v.script.runtime.prelude)
	if err != nil {
		return engine.Undefined(), err
	}
	defer exports.Free()
	start, err := exports.Get("default")
	if err != nil {
		return engine.Undefined(), err
	}
	defer start.Free()
	functions := v.hostFunctions()
	defer functions.Free()
	made, err := start.Call(engine.Undefined(), functions)
	if err != nil {
		return engine.Undefined(), err
	}
	for name, place := range map[string]*engine.Value{
		"construct": &v.classes.construct, "serve": &v.classes.serve, "toJSON": &v.classes.toJSON, "parseJSON": &v.classes.parseJSON,
		"namespace": &v.classes.namespace, "files": &v.classes.files, "rpc": &v.classes.rpc, "store": &v.classes.store,
		"memberOf":  &v.classes.memberOf,
		"scheduled": &v.classes.scheduled,
		"service":   &v.classes.service, "serviceFetch": &v.classes.serviceFetch, "serviceRPC": &v.classes.serviceRPC,
	} {
		if *place, err = made.Get(name); err != nil {
			return engine.Undefined(), err
		}
	}
	if err := v.targets.load(made); err != nil {
		return engine.Undefined(), err
	}
	if v.classes.context, err = templateOf(v.js, made, "context", "#invocation"); err != nil {
		return engine.Undefined(), err
	}
	v.classes.stub, err = templateOf(v.js, made, "stub", "#invoke", "#class", "#name", "#hex")
	return made, err
}

// templateOf returns an object template made from one of the prelude's sample instances.
func templateOf(vm *engine.VM, made engine.Value, name string, fields ...string) (*engine.ObjectTemplate, error) {
	sample, err := made.Get(name)
	if err != nil {
		return nil, err
	}
	return vm.NewObjectTemplate(sample, fields...)
}

// makeEnv creates env, which holds the script's bindings. Bindings of the same class share a class
// number, so an object ID created through one of them is accepted by the others.
func (v *vm) makeEnv() error {
	v.env = v.js.Object()
	b := v.script.bundle
	vars := maps.Clone(b.Vars)
	if vars == nil {
		vars = make(map[string]json.RawMessage)
	}
	for name, secret := range v.script.options.Secrets {
		text, err := json.Marshal(secret)
		if err != nil {
			return fmt.Errorf("js: the secret %s: %w", name, err)
		}
		vars[name] = text
	}
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		value, err := v.variable(string(vars[name]))
		if err != nil {
			return fmt.Errorf("js: the variable %s: %w", name, err)
		}
		v.env.Set(name, value)
	}
	for _, o := range b.Objects {
		namespace, err := v.namespace(o.Script, o.Class)
		if err != nil {
			return fmt.Errorf("js: the binding %s: %w", o.Name, err)
		}
		v.env.Set(o.Name, namespace)
	}
	if b.Assets != nil && b.Assets.Binding != "" {
		files, err := v.classes.files.Call(engine.Undefined())
		if err != nil {
			return fmt.Errorf("js: the binding %s: %w", b.Assets.Binding, err)
		}
		v.env.Set(b.Assets.Binding, files)
	}
	return errors.Join(v.bindStores(), v.bindServices())
}

// variable parses a JSON value and freezes it, because all objects of the VM share it.
func (v *vm) variable(text string) (engine.Value, error) {
	argument := v.js.String(text)
	defer argument.Free()
	return v.classes.parseJSON.Call(engine.Undefined(), argument, engine.Bool(true))
}

func (v *vm) namespace(script, class string) (engine.Value, error) {
	number := v.script.classNumber(script, class)
	return v.classes.namespace.Call(engine.Undefined(), engine.Number(float64(number)))
}

// provide registers cloudflare:workers and the bundle's text and data modules.
func (v *vm) provide(classes engine.Value) error {
	runtime := map[string]engine.Value{"env": v.env.Dup()}
	for _, name := range []string{
		"DurableObject", "WorkerEntrypoint", "WorkflowEntrypoint", "waitUntil", "exports",
		"RpcTarget", "RpcStub", "RpcPromise", "RpcProperty", "ServiceStub",
		"abortIsolate", "withEnv", "withEnvAndExports", "withExports",
	} {
		value, err := classes.Get(name)
		if err != nil {
			return err
		}
		runtime[name] = value
	}
	for _, class := range v.script.bundle.Classes() {
		namespace, err := v.namespace("", class)
		if err != nil {
			return err
		}
		runtime["exports"].Set(class, namespace)
	}
	if err := v.js.Provide("cloudflare:workers", runtime); err != nil {
		return err
	}
	for _, m := range v.script.bundle.Modules {
		var value engine.Value
		switch m.Kind {
		case bundle.ModuleText:
			value = v.js.String(string(m.Body))
		case bundle.ModuleData:
			value = v.js.Bytes(m.Body)
		case bundle.ModuleJS:
			continue
		}
		if err := v.js.Provide(m.Name, map[string]engine.Value{"default": value}); err != nil {
			return err
		}
	}
	return nil
}

// inspect finds the Worker and the classes that the bundle declares.
func (v *vm) inspect() error {
	s := v.script
	return v.do(context.Background(), nil, func() error {
		worker, err := v.exports.Get("default")
		if err != nil {
			return err
		}
		defer worker.Free()
		s.worker = !worker.IsNullish()
		var missing []string
		for _, name := range s.bundle.Classes() {
			c, err := v.inspectClass(name)
			if err != nil {
				return err
			}
			if c == nil {
				missing = append(missing, name)
				continue
			}
			s.classes[name] = c
		}
		if len(missing) > 0 {
			return fmt.Errorf("js: %s binds or migrates classes that %s does not export: %s. Export them, or remove them from the configuration",
				s.bundle.Script, s.bundle.Main, strings.Join(missing, ", "))
		}
		return nil
	})
}

// inspectClass describes an exported class. It returns nil if there is no such export.
func (v *vm) inspectClass(name string) (*class, error) {
	constructor, err := v.exports.Get(name)
	if err != nil || constructor.Type() != engine.TypeFunction {
		constructor.Free()
		return nil, err
	}
	defer constructor.Free()
	private, err := privateTables(constructor)
	window, windowErr := resumeWindow(constructor)
	if err := errors.Join(err, windowErr); err != nil {
		return nil, fmt.Errorf("js: class %s: %w", name, err)
	}
	s := v.script
	return &class{
		script: s, name: name, number: s.classNumber("", name), privateTables: private, resumeWindow: window,
		ownVM: slices.ContainsFunc(s.bundle.Objects, func(b bundle.Binding) bool { return b.Class == name && b.OwnVM }),
	}, nil
}

// resumeWindow reads a declaration such as `static resumeWindow = 60_000`.
func resumeWindow(constructor engine.Value) (time.Duration, error) {
	value, err := constructor.Get("resumeWindow")
	if err != nil || value.IsUndefined() {
		return 0, err
	}
	defer value.Free()
	least, most := actor.MinResumeWindow.Milliseconds(), actor.MaxResumeWindow.Milliseconds()
	if value.Type() != engine.TypeNumber || value.Int() < least || value.Int() > most {
		return 0, fmt.Errorf("resumeWindow must be a number of milliseconds from %d to %d", least, most)
	}
	return time.Duration(value.Int()) * time.Millisecond, nil
}
