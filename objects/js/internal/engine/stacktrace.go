package engine

import (
	"strings"

	lib "modernc.org/libquickjs"
)

// installStackTraces makes error.stack start with the name and message, as in V8. QuickJS stores
// only the frames, in a property of each error. This function hides that property, and defines a
// getter on Error.prototype that returns the name and message followed by the frames.
func (vm *VM) installStackTraces() error {
	table := (*lib.TJSRuntime)(pointer(vm.c.runtime)).Fatom_array
	name := *(*uintptr)(pointer(table + lib.EJS_ATOM_stack*8))
	*(*uint32)(pointer(name + 4)) = symbolType<<30 | lib.MJS_ATOM_HASH_PRIVATE

	prototype := vm.value(lib.XJS_GetClassProto(vm.c.tls, vm.c.context, lib.EJS_CLASS_ERROR))
	defer prototype.Free()
	get := vm.inline("get stack", 0, func(this Value, _ []Value) (Value, error) {
		lines, ok := this.backtrace()
		if !ok {
			return Value{}, nil
		}
		return vm.String(this.headline() + lines), nil
	})
	set := vm.inline("set stack", 1, func(this Value, args []Value) (Value, error) {
		if len(args) > 0 {
			this.SetHidden("stack", args[0].Dup())
		}
		return Value{}, nil
	})
	vm.c.stack = vm.atom("stack")
	if lib.XJS_DefinePropertyGetSet(vm.c.tls, vm.c.context, prototype.js(), vm.c.stack, get.js(), set.js(), lib.MJS_PROP_CONFIGURABLE) < 0 {
		vm.recordOutOfMemory()
	}
	global := vm.Global()
	defer global.Free()
	constructor := vm.peek(global, "Error")
	defer constructor.Free()
	constructor.SetHidden("captureStackTrace", vm.inline("captureStackTrace", 2, vm.captureStackTrace))
	return vm.takeDeferredError()
}

const symbolType = 3 // the atom type, stored in the upper two bits

func (vm *VM) captureStackTrace(_ Value, args []Value) (Value, error) {
	if len(args) == 0 || !args[0].IsObject() {
		return Value{}, TypeError("Invalid object passed to captureStackTrace")
	}
	probe, err := vm.intrinsics.errorClass.New()
	if err != nil {
		return Value{}, err
	}
	defer probe.Free()
	lines, _ := probe.backtrace()
	if len(args) > 1 && args[1].IsObject() {
		name, err := args[1].Get("name")
		if err != nil {
			return Value{}, err
		}
		defer name.Free()
		if _, below, ok := strings.Cut(lines, "at "+name.Text()+" ("); ok {
			_, lines, _ = strings.Cut(below, "\n")
		}
	}
	args[0].SetHidden("stack", vm.String(args[0].headline()+lines))
	return Value{}, nil
}

// backtrace returns the frames that QuickJS recorded.
func (v Value) backtrace() (string, bool) {
	if !v.IsObject() {
		return "", false
	}
	o := objectOf(v)
	for i, p := range o.properties() {
		if p.atom == lib.EJS_ATOM_stack {
			return strings.TrimSuffix(v.vm.value(*o.slot(i)).Text(), "\n"), true
		}
	}
	return "", false
}

// headline returns an error's name and message as the first line of its stack.
func (v Value) headline() string {
	var texts [2]string
	for i, name := range []string{"name", "message"} {
		if part, err := v.Get(name); err == nil && !part.IsUndefined() {
			texts[i] = part.Text()
			part.Free()
		}
	}
	return headline(texts[0], texts[1])
}

func headline(name, message string) string {
	switch {
	case name == "" && message == "":
		return "Error\n"
	case name == "" || message == "":
		return name + message + "\n"
	}
	return name + ": " + message + "\n"
}
