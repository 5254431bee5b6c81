package engine

import (
	"time"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// nativeFunction is the signature of a QuickJS built-in function or constructor.
type nativeFunction = func(tls *libc.TLS, context uintptr, this lib.TJSValue, argc int32, argv uintptr) lib.TJSValue

// installClock makes Date use time.Now, so that JavaScript sees virtual time under
// testing/synctest. Date and Date.now remain the same objects; only their native code is replaced.
func (vm *VM) installClock() error {
	global := vm.Global()
	defer global.Free()
	date := vm.peek(global, "Date")
	defer date.Free()
	now := vm.peek(date, "now")
	defer now.Free()
	if err := vm.takeDeferredError(); err != nil {
		return err
	}
	*codeOf(now) = vm.funcPointer(func(*libc.TLS, uintptr, lib.TJSValue, int32, uintptr) lib.TJSValue { return nowValue() })
	construct := codeOf(date)
	original := *(*nativeFunction)(unsafe.Pointer(&struct{ uintptr }{*construct}))
	*construct = vm.funcPointer(func(tls *libc.TLS, context uintptr, target lib.TJSValue, argc int32, argv uintptr) lib.TJSValue {
		plain := vm.value(target).IsUndefined() // called without new, Date returns a string
		if argc > 0 && !plain {
			return original(tls, context, target, argc, argv)
		}
		size := int(valueSize)
		arg := tls.Alloc(size)
		defer tls.Free(size)
		*valueAt(arg, 0) = nowValue()
		if !plain {
			return original(tls, context, target, 1, arg)
		}
		moment := vm.value(lib.XJS_NewDate(tls, context, vm.value(nowValue()).Float()))
		defer moment.Free()
		return lib.XJS_ToString(tls, context, moment.js())
	})
	return nil
}

func nowValue() lib.TJSValue { return Number(float64(time.Now().UnixMilli())).js() }

// codeOf returns the address of the field that points to a built-in function's native code. In
// QuickJS's function object, that is the second pointer-sized field.
func codeOf(function Value) *uintptr {
	return (*uintptr)(pointer(contentOf(objectOf(function)) + unsafe.Sizeof(uintptr(0))))
}
