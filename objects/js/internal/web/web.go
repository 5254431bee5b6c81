package web

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"golang.org/x/text/collate"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// API is the web API of one VM. Like the VM, it must be used by one goroutine at a time.
type API struct {
	vm      *engine.VM
	host    Host
	prelude *Prelude

	functions         map[string]engine.Value // the prelude functions that Go calls
	timers            timerScheduler
	request, response *engine.ObjectTemplate

	background sync.WaitGroup // goroutines of asynchronous operations
	buffered   atomic.Int64   // total bytes buffered by the readAll calls in progress
}

// Install defines the web API's globals in vm. It must be called before user code runs, and the API
// must be closed before the VM.
func (p *Prelude) Install(vm *engine.VM, host Host) (*API, error) {
	a := &API{vm: vm, host: host, prelude: p, functions: map[string]engine.Value{}, timers: timerScheduler{vm: vm, host: host}}
	if err := provideAsyncContext(vm); err != nil {
		return nil, fmt.Errorf("web: install: %w", err)
	}
	exports, err := a.load(p.core)
	if err != nil {
		return nil, err
	}
	defer exports.Free()
	install, err := exports.Get("install")
	if err != nil {
		return nil, fmt.Errorf("web: install: %w", err)
	}
	defer install.Free()
	hostFunctions := a.hostObject()
	defer hostFunctions.Free()
	functions, err := install.Call(engine.Undefined(), hostFunctions)
	if err != nil {
		return nil, fmt.Errorf("web: install: %w", err)
	}
	defer functions.Free()
	for _, name := range functionNames() {
		if a.functions[name], err = functions.Get(name); err != nil {
			return nil, fmt.Errorf("web: install: %w", err)
		}
	}
	vm.SetErrorFactory(a.functions["newError"])
	if err := a.provideNode(); err != nil {
		return nil, fmt.Errorf("web: install: %w", err)
	}
	return a, a.initTemplates()
}

// functionNames lists the prelude functions that Go calls.
func functionNames() []string {
	return []string{
		"sample", "responseOf", "streamOf", "readStream", "headersOf", "headerText", "readRequest", "readResponse", "onAbort",
		"newSocket", "linkOf", "dispatchSocket", "newError", "inspect", "format", "cryptoKeyHandle", "fetchThrough", "defineUnavailable",
	}
}

// Helpers returns an object with the prelude's functions fetchThrough and defineUnavailable, with which
// the host defines its bindings.
func (a *API) Helpers() engine.Value {
	object := a.vm.Object()
	for _, name := range []string{"fetchThrough", "defineUnavailable"} {
		object.Set(name, a.functions[name].Dup())
	}
	return object
}

// load runs a module of this package and returns its exports.
func (a *API) load(code engine.CompiledModule) (engine.Value, error) {
	exports, done, err := a.vm.Load(code)
	if err != nil {
		return exports, fmt.Errorf("web: load %s: %w", code.Name, err)
	}
	defer done.Free()
	state, reason := done.State()
	defer reason.Free()
	if state == engine.Rejected {
		err := fmt.Errorf("web: load %s: %w", code.Name, a.rejectionError(reason))
		exports.Free()
		return engine.Undefined(), err
	}
	return exports, nil
}

// Close stops the timers and waits for the API's goroutines. The contexts of all pending operations
// must already be canceled.
func (a *API) Close() {
	a.timers.close()
	a.background.Wait()
	for _, function := range a.functions {
		function.Free()
	}
}

// call calls a function of the prelude, and frees the arguments.
func (a *API) call(name string, args ...engine.Value) (engine.Value, error) {
	defer free(args...)
	return a.functions[name].Call(engine.Undefined(), args...)
}

func free(values ...engine.Value) {
	for _, v := range values {
		v.Free()
	}
}

// hostObject returns the host functions that the prelude calls.
func (a *API) hostObject() engine.Value {
	object := a.vm.Object()
	for _, group := range []map[string]engine.HostFunction{
		a.globalFunctions(), a.bodyFunctions(), a.messageFunctions(),
		urlAPI{a.vm}.functions(), textAPI{a.vm}.functions(), compressionAPI{a.vm}.functions(), cryptoAPI{a.vm, a.runAsync}.functions(),
		intlAPI{a.vm, map[string]*collate.Collator{}}.functions(),
	} {
		for name, f := range group {
			object.Set(name, a.vm.Function(name, 0, f))
		}
	}
	return object
}

func arg(args []engine.Value, i int) engine.Value {
	if i < len(args) {
		return args[i]
	}
	return engine.Undefined()
}

// maxLogBytes limits the size of one console entry.
const maxLogBytes = 16 << 10

func (a *API) globalFunctions() map[string]engine.HostFunction {
	started := a.host.Now()
	return map[string]engine.HostFunction{
		"part": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.loadModule(arg(args, 0).Text())
		},
		"now": func(engine.Value, []engine.Value) (engine.Value, error) {
			return engine.Number(float64(a.host.Now().Sub(started)) / float64(time.Millisecond)), nil
		},
		"log": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			var level slog.Level
			_ = level.UnmarshalText([]byte(arg(args, 0).Text())) // the prelude passes valid names
			a.host.Log(level, truncateLog(arg(args, 1).Text()))
			return engine.Undefined(), nil
		},
		"reportError": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			a.host.ReportError(arg(args, 0))
			return engine.Undefined(), nil
		},
		"clone": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return arg(args, 0).Clone()
		},
		"opaque": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			a.vm.MarkOpaque(arg(args, 0), arg(args, 1).Text())
			return engine.Undefined(), nil
		},
		"flag": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return engine.Bool(a.host.Flag(arg(args, 0).Text())), nil
		},
		"setTimer":   a.timers.set,
		"clearTimer": a.timers.clear,
		"socketPair": a.socketPair,
		"fetch":      a.fetch,
	}
}

// loadModule evaluates a lazy module and returns its default export.
func (a *API) loadModule(name string) (engine.Value, error) {
	code, err := a.prelude.module(name)
	if err != nil {
		return engine.Undefined(), err
	}
	exports, err := a.load(code)
	if err != nil {
		return engine.Undefined(), err
	}
	defer exports.Free()
	return exports.Get("default")
}

func truncateLog(text string) string {
	const note = " … (cut at 16 KiB)"
	if len(text) > maxLogBytes {
		end := maxLogBytes - len(note)
		for !utf8.RuneStart(text[end]) {
			end--
		}
		text = text[:end] + note
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}
