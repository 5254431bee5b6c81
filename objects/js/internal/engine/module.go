package engine

import (
	"errors"
	"maps"
	"slices"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// CompiledModule is a compiled ES module. Any number of VMs in this process may load it concurrently. It must
// never be stored or sent, because QuickJS does not validate bytecode and its format changes
// between versions.
type CompiledModule struct {
	Name     string // identifies the module in imports and stack traces
	bytecode []byte
}

// Compile compiles an ES module. A syntax error is an *Exception whose Stack has the position.
func Compile(name, source string) (CompiledModule, error) {
	vm, err := New(Config{MemoryLimit: 1 << 30})
	if err != nil {
		return CompiledModule{}, err
	}
	defer vm.Close()
	vm.modules.compiling = true
	code := CompiledModule{Name: name}
	result, err := vm.execute(func() lib.TJSValue {
		module := vm.evaluate(name, source, lib.MJS_EVAL_TYPE_MODULE|lib.MJS_EVAL_FLAG_COMPILE_ONLY)
		if int32(module.Ftag) == lib.EJS_TAG_EXCEPTION {
			return module
		}
		p := lib.XJS_WriteObject(vm.c.tls, vm.c.context, vm.c.out, module, lib.MJS_WRITE_OBJ_BYTECODE)
		if p == 0 {
			return vm.throw(errors.New("engine: cannot write the bytecode"))
		}
		code.bytecode = slices.Clone(vm.bytes(p, int(*(*lib.Tsize_t)(pointer(vm.c.out)))))
		return module
	})
	result.Free()
	return code, withoutValue(err)
}

// withoutValue strips the thrown value from an exception that outlives its VM.
func withoutValue(err error) error {
	if e := (*Exception)(nil); errors.As(err, &e) {
		return &Exception{Name: e.Name, Message: e.Message, Stack: e.Stack}
	}
	return err
}

// moduleRegistry is the state of a VM's module loader.
type moduleRegistry struct {
	found     map[string]CompiledModule // results of Config.Import, by name
	provided  map[string]bool
	compiling bool // set by Compile: every import resolves to an empty module
}

// Load evaluates a module and its imports, and returns its namespace object. done is a promise that
// settles after any top-level await; call Drain before checking its State.
func (vm *VM) Load(code CompiledModule) (namespace, done Value, err error) {
	done, err = vm.execute(func() lib.TJSValue {
		module := vm.readModule(code)
		if int32(module.Ftag) == lib.EJS_TAG_EXCEPTION {
			return module
		}
		if lib.XJS_ResolveModule(vm.c.tls, vm.c.context, module) < 0 {
			vm.value(module).Free()
			return exception()
		}
		address := uintptr(vm.value(module).bits)
		promise := lib.XJS_EvalFunction(vm.c.tls, vm.c.context, module)
		if int32(promise.Ftag) != lib.EJS_TAG_EXCEPTION {
			namespace = vm.adopt(lib.XJS_GetModuleNamespace(vm.c.tls, vm.c.context, address))
		}
		return promise
	})
	if err != nil {
		namespace.Free()
		return Value{}, Value{}, err
	}
	return namespace, done, nil
}

func exception() lib.TJSValue { return lib.TJSValue{Ftag: lib.EJS_TAG_EXCEPTION} }

func (vm *VM) readModule(code CompiledModule) lib.TJSValue {
	p := vm.heap.alloc(vm.c.tls, int64(len(code.bytecode))+1)
	if p == 0 {
		return lib.XJS_ThrowOutOfMemory(vm.c.tls, vm.c.context)
	}
	defer vm.heap.free(vm.c.tls, p)
	copy(vm.bytes(p, len(code.bytecode)), code.bytecode)
	module := lib.XJS_ReadObject(vm.c.tls, vm.c.context, p, lib.Tsize_t(len(code.bytecode)), lib.MJS_READ_OBJ_BYTECODE)
	if int32(module.Ftag) != lib.EJS_TAG_MODULE {
		return module
	}
	meta := vm.adopt(lib.XJS_GetImportMeta(vm.c.tls, vm.c.context, uintptr(vm.value(module).bits)))
	meta.Set("url", vm.String(code.Name))
	meta.Free()
	return module
}

// Provide defines a module with the given exports and takes ownership of their values. Imports of
// name resolve to this module without calling Config.Import.
func (vm *VM) Provide(name string, exports map[string]Value) error {
	fill := func(_ *libc.TLS, _, module uintptr) int32 {
		for export, v := range exports {
			p, free := vm.cString(export)
			if p == 0 || lib.XJS_SetModuleExport(vm.c.tls, vm.c.context, module, p, v.Dup().js()) < 0 {
				return -1
			}
			free()
		}
		return 0
	}
	if !vm.usable() {
		return vm.unusable()
	}
	p, free := vm.cString(name)
	if p == 0 {
		return vm.takeDeferredError()
	}
	defer free()
	module := lib.XJS_NewCModule(vm.c.tls, vm.c.context, p, vm.funcPointer(fill))
	if module == 0 {
		vm.recordOutOfMemory()
		return vm.takeDeferredError()
	}
	for _, export := range slices.Sorted(maps.Keys(exports)) {
		p, free := vm.cString(export)
		if p == 0 || lib.XJS_AddModuleExport(vm.c.tls, vm.c.context, module, p) < 0 {
			vm.recordOutOfMemory()
			return vm.takeDeferredError()
		}
		free()
	}
	if vm.modules.provided == nil {
		vm.modules.provided = map[string]bool{}
	}
	vm.modules.provided[name] = true
	return nil
}

// resolveModule is the QuickJS callback that maps an import specifier to a module name.
func (vm *VM) resolveModule(_ *libc.TLS, _, importer, specifier, _ uintptr) uintptr {
	from, wanted := libc.GoString(importer), libc.GoString(specifier)
	switch {
	case vm.modules.compiling:
		wanted = "\x01"
	case vm.modules.provided[wanted]:
	case vm.config.Import == nil:
		vm.throw(TypeError("No such module %q, imported by %q", wanted, from))
		return 0
	default:
		var code CompiledModule
		var err error
		if !vm.runOnCaller(func() { code, err = vm.config.Import(from, wanted) }) {
			vm.throwUncatchable()
			return 0
		}
		if err != nil {
			vm.throw(err)
			return 0
		}
		if vm.modules.found == nil {
			vm.modules.found = map[string]CompiledModule{}
		}
		vm.modules.found[code.Name] = code
		wanted = code.Name
	}
	p := lib.Xjs_malloc(vm.c.tls, vm.c.context, lib.Tsize_t(len(wanted)+1))
	if p != 0 {
		vm.write(p, wanted)
	}
	return p
}

// loadModule is the QuickJS callback that loads a resolved module.
func (vm *VM) loadModule(_ *libc.TLS, _, name, _ uintptr) uintptr {
	if vm.modules.compiling {
		return lib.XJS_NewCModule(vm.c.tls, vm.c.context, name, 0)
	}
	module := vm.readModule(vm.modules.found[libc.GoString(name)])
	if int32(module.Ftag) != lib.EJS_TAG_MODULE {
		return 0
	}
	v := vm.value(module)
	v.Free() // the context's module list keeps a reference
	return uintptr(v.bits)
}
