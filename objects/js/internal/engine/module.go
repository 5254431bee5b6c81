package engine

import (
	"errors"
	"maps"
	"slices"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// Code is a compiled ES module. It can be loaded into any VM of this process, by many goroutines at once. It is never to be
// stored or sent: the engine believes whatever it finds in it, and each version of the engine has its own form.
type Code struct {
	Name     string // by which imports find the module; it is in stacks, too
	bytecode []byte
}

// Size returns the size of the code, in bytes.
func (c Code) Size() int { return len(c.bytecode) }

// Compile compiles an ES module. A mistake in it is an *Exception whose Stack names the place.
func Compile(name, source string) (Code, error) {
	vm, err := New(Config{MemoryLimit: 1 << 30})
	if err != nil {
		return Code{}, err
	}
	defer vm.Close()
	vm.modules.compiling = true
	code := Code{Name: name}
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
	return code, forgetValue(err)
}

// forgetValue takes the value from an exception that outlives its VM.
func forgetValue(err error) error {
	if e := (*Exception)(nil); errors.As(err, &e) {
		return &Exception{Name: e.Name, Message: e.Message, Stack: e.Stack}
	}
	return err
}

// modules is what a VM knows about modules that are yet to be loaded.
type modules struct {
	found     map[string]Code // by Config.Import, until the engine asks for them
	provided  map[string]bool
	compiling bool // imports are to be written down and not to be followed
}

// Load runs a module and those that it imports. Its namespace object has its exports. done is a promise, settled when top-level
// awaits are over: call Drain and look at its State.
func (vm *VM) Load(code Code) (namespace, done Value, err error) {
	done, err = vm.execute(func() lib.TJSValue {
		module := vm.read(code)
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
			namespace = vm.made(lib.XJS_GetModuleNamespace(vm.c.tls, vm.c.context, address))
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

// read makes a module of bytecode.
func (vm *VM) read(code Code) lib.TJSValue {
	p := vm.heap.take(vm.c.tls, int64(len(code.bytecode))+1)
	if p == 0 {
		return lib.XJS_ThrowOutOfMemory(vm.c.tls, vm.c.context)
	}
	defer vm.heap.give(vm.c.tls, p)
	copy(vm.bytes(p, len(code.bytecode)), code.bytecode)
	module := lib.XJS_ReadObject(vm.c.tls, vm.c.context, p, lib.Tsize_t(len(code.bytecode)), lib.MJS_READ_OBJ_BYTECODE)
	if int32(module.Ftag) != lib.EJS_TAG_MODULE {
		return module
	}
	meta := vm.made(lib.XJS_GetImportMeta(vm.c.tls, vm.c.context, uintptr(vm.value(module).bits)))
	meta.Set("url", vm.String(code.Name))
	meta.Free()
	return module
}

// Provide makes a module of values, which it takes over. Whatever imports name gets it; Config.Import is not asked.
func (vm *VM) Provide(name string, exports map[string]Value) error {
	fill := func(_ *libc.TLS, _, module uintptr) int32 {
		for export, v := range exports {
			p, free := vm.copyIn(export)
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
	p, free := vm.copyIn(name)
	if p == 0 {
		return vm.takeFault()
	}
	defer free()
	module := lib.XJS_NewCModule(vm.c.tls, vm.c.context, p, vm.address(fill))
	if module == 0 {
		vm.lost()
		return vm.takeFault()
	}
	for _, export := range slices.Sorted(maps.Keys(exports)) {
		p, free := vm.copyIn(export)
		if p == 0 || lib.XJS_AddModuleExport(vm.c.tls, vm.c.context, module, p) < 0 {
			vm.lost()
			return vm.takeFault()
		}
		free()
	}
	if vm.modules.provided == nil {
		vm.modules.provided = map[string]bool{}
	}
	vm.modules.provided[name] = true
	return nil
}

// normalize is the engine's question for the name of the module that importer means by specifier.
func (vm *VM) normalize(_ *libc.TLS, _, importer, specifier, _ uintptr) uintptr {
	from, wanted := libc.GoString(importer), libc.GoString(specifier)
	switch {
	case vm.modules.compiling:
		wanted = "\x01"
	case vm.modules.provided[wanted]:
	case vm.config.Import == nil:
		vm.throw(TypeError("No such module %q, imported by %q", wanted, from))
		return 0
	default:
		var code Code
		var err error
		if !vm.outside(func() { code, err = vm.config.Import(from, wanted) }) {
			vm.throwEnd()
			return 0
		}
		if err != nil {
			vm.throw(err)
			return 0
		}
		if vm.modules.found == nil {
			vm.modules.found = map[string]Code{}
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

// load is the engine's question for a module that it does not have yet.
func (vm *VM) load(_ *libc.TLS, _, name, _ uintptr) uintptr {
	if vm.modules.compiling {
		return lib.XJS_NewCModule(vm.c.tls, vm.c.context, name, 0)
	}
	module := vm.read(vm.modules.found[libc.GoString(name)])
	if int32(module.Ftag) != lib.EJS_TAG_MODULE {
		return 0
	}
	v := vm.value(module)
	v.Free() // the engine's list of modules has a reference
	return uintptr(v.bits)
}
