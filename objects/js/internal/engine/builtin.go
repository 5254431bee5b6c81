package engine

import lib "modernc.org/libquickjs"

// builtin are functions of the language as they were before any program could change them.
type builtin struct {
	mapping, mapSet, set, setAdd, dataView, object, failure, then Value

	opaque map[uintptr]string // the classes of the host, by the addresses of their prototypes
}

func (vm *VM) learn() error {
	global := vm.Global()
	defer global.Free()
	b := &vm.builtin
	b.opaque = make(map[uintptr]string)
	for _, function := range []struct {
		to     *Value
		name   string
		method string
	}{
		{&b.mapping, "Map", ""},
		{&b.mapSet, "Map", "set"},
		{&b.set, "Set", ""},
		{&b.setAdd, "Set", "add"},
		{&b.dataView, "DataView", ""},
		{&b.object, "Object", ""},
		{&b.failure, "Error", ""},
		{&b.then, "Promise", "then"},
	} {
		v := vm.peek(global, function.name)
		if function.method != "" {
			prototype := vm.peek(v, "prototype")
			v.Free()
			v = vm.peek(prototype, function.method)
			prototype.Free()
		}
		*function.to = v
	}
	vm.keepShapes()
	return vm.takeFault()
}

// keepShapes makes objects that are never freed. The engine drops a shape with its last object, and these are the shapes
// through which each new promise, function and object passes: each would make and drop them again.
func (vm *VM) keepShapes() {
	vm.Object()
	vm.Promise()
	vm.bare(host{})
	vm.bare(host{}).define("length", Number(0), lib.MJS_PROP_CONFIGURABLE)
}

// peek returns a property of an object that no program has seen.
func (vm *VM) peek(o Value, name string) Value {
	atom := vm.atom(name)
	defer lib.XJS_FreeAtom(vm.c.tls, vm.c.context, atom)
	return vm.made(lib.XGetProperty(vm.c.tls, vm.c.context, o.js(), atom))
}
