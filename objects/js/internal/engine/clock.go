package engine

import (
	"time"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// nativeFunction is how the engine calls a built-in function or constructor.
type nativeFunction = func(tls *libc.TLS, context uintptr, this lib.TJSValue, argc int32, argv uintptr) lib.TJSValue

// openClock has Date ask Go for the time, as the rest of the program does: in a testing/synctest bubble that is the bubble's. The functions
// stay the engine's own; only what they call is another.
func (vm *VM) openClock() error {
	global := vm.Global()
	defer global.Free()
	date := vm.peek(global, "Date")
	defer date.Free()
	now := vm.peek(date, "now")
	defer now.Free()
	if err := vm.takeFault(); err != nil {
		return err
	}
	*codeOf(now) = vm.address(func(*libc.TLS, uintptr, lib.TJSValue, int32, uintptr) lib.TJSValue { return present() })
	construct := codeOf(date)
	original := *(*nativeFunction)(unsafe.Pointer(&struct{ uintptr }{*construct}))
	*construct = vm.address(func(tls *libc.TLS, context uintptr, target lib.TJSValue, argc int32, argv uintptr) lib.TJSValue {
		plain := vm.value(target).IsUndefined() // Date() without new gives a text
		if argc > 0 && !plain {
			return original(tls, context, target, argc, argv)
		}
		size := int(valueSize)
		arg := tls.Alloc(size)
		defer tls.Free(size)
		*valueAt(arg, 0) = present()
		if !plain {
			return original(tls, context, target, 1, arg)
		}
		moment := vm.value(lib.XJS_NewDate(tls, context, vm.value(present()).Float()))
		defer moment.Free()
		return lib.XJS_ToString(tls, context, moment.js())
	})
	return nil
}

func present() lib.TJSValue { return Number(float64(time.Now().UnixMilli())).js() }

// codeOf returns where a built-in function has the address of its code: behind that of its global object.
func codeOf(function Value) *uintptr {
	return (*uintptr)(pointer(contentOf(objectOf(function)) + unsafe.Sizeof(uintptr(0))))
}
