package engine

import lib "modernc.org/libquickjs"

// intrinsics holds built-in functions, captured before user code can replace them.
type intrinsics struct {
	mapClass, mapSet, setClass, setAdd, dataView, object, errorClass, then Value

	opaque map[uintptr]string // host class names by prototype address
}

func (vm *VM) captureIntrinsics() error {
	global := vm.Global()
	defer global.Free()
	b := &vm.intrinsics
	b.opaque = make(map[uintptr]string)
	for _, function := range []struct {
		to     *Value
		name   string
		method string
	}{
		{&b.mapClass, "Map", ""},
		{&b.mapSet, "Map", "set"},
		{&b.setClass, "Set", ""},
		{&b.setAdd, "Set", "add"},
		{&b.dataView, "DataView", ""},
		{&b.object, "Object", ""},
		{&b.errorClass, "Error", ""},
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
	vm.pinShapes()
	return vm.takeDeferredError()
}

// pinShapes deliberately leaks a few objects. QuickJS frees a shape with its last object, and every
// new promise, function and object passes through these shapes, which would otherwise be recreated
// each time.
func (vm *VM) pinShapes() {
	vm.Object()
	vm.Promise()
	vm.newHostObject(hostEntry{})
	vm.newHostObject(hostEntry{}).define("length", Number(0), lib.MJS_PROP_CONFIGURABLE)
}

// peek reads a property of an object that user code cannot have modified, so no getter runs.
func (vm *VM) peek(o Value, name string) Value {
	atom := vm.atom(name)
	defer lib.XJS_FreeAtom(vm.c.tls, vm.c.context, atom)
	return vm.adopt(lib.XGetProperty(vm.c.tls, vm.c.context, o.js(), atom))
}
