package engine

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	lib "modernc.org/libquickjs"
)

// String converts s to a JavaScript string. s may be WTF-8, which is UTF-8 that allows lone
// surrogates. Invalid bytes become U+FFFD.
func (vm *VM) String(s string) Value {
	if !vm.usable() {
		return Value{}
	}
	if isASCII(s) && len(s) < scratchSize {
		v, err := vm.stringOf(stringData{bytes: unsafe.Slice(unsafe.StringData(s), len(s))})
		if err != nil {
			vm.turn.deferredErr = err
			return Value{}
		}
		return vm.value(v)
	}
	s = wellFormed(s)
	p, free := vm.cString(s)
	if p == 0 {
		return Value{}
	}
	defer free()
	return vm.adopt(lib.XJS_NewStringLen(vm.c.tls, vm.c.context, p, lib.Tsize_t(len(s))))
}

func isASCII[T string | []byte](s T) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// cString copies s into VM memory with a NUL terminator. The copy is valid until free is called or
// cString is called again. p is 0 if the VM is out of memory.
func (vm *VM) cString(s string) (p uintptr, free func()) {
	if len(s) < scratchSize {
		vm.write(vm.c.scratch, s)
		return vm.c.scratch, func() {}
	}
	return vm.allocCString(s)
}

// allocCString is like cString, but the copy stays valid until free is called.
func (vm *VM) allocCString(s string) (p uintptr, free func()) {
	if p = vm.heap.alloc(vm.c.tls, int64(len(s))+1); p == 0 {
		vm.turn.deferredErr = ErrMemory
		return 0, nil
	}
	vm.write(p, s)
	return p, func() { vm.heap.free(vm.c.tls, p) }
}

func (vm *VM) write(p uintptr, s string) {
	b := vm.bytes(p, len(s)+1)
	copy(b, s)
	b[len(s)] = 0
}

// bytes returns VM memory as a slice that is valid until the next QuickJS call.
func (vm *VM) bytes(p uintptr, n int) []byte { return unsafe.Slice((*byte)(pointer(p)), n) }

// adopt wraps a value that QuickJS created. Creation fails only when out of memory. That error is
// deferred until control next enters JavaScript, so callers need not check each value.
func (vm *VM) adopt(v lib.TJSValue) Value {
	if int32(v.Ftag) == lib.EJS_TAG_EXCEPTION {
		vm.recordOutOfMemory()
		return Value{}
	}
	return vm.value(v)
}

func (vm *VM) clearException() {
	vm.value(lib.XJS_GetException(vm.c.tls, vm.c.context)).Free()
}

// wellFormed replaces each byte of s that is not valid WTF-8 with U+FFFD.
func wellFormed(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && n == 1 && surrogate(s[i:]) {
			n = 3
		}
		if r == utf8.RuneError && n == 1 {
			b.WriteRune(utf8.RuneError)
		} else {
			b.WriteString(s[i : i+n])
		}
		i += n
	}
	return b.String()
}

func surrogate(s string) bool {
	return len(s) >= 3 && s[0] == 0xED && s[1] >= 0xA0 && s[1] <= 0xBF && s[2] >= 0x80 && s[2] <= 0xBF
}

// numberText formats f like JavaScript's Number.prototype.toString.
func numberText(f float64) string {
	switch {
	case f != f:
		return "NaN"
	case f == 0:
		return "0"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	if a := math.Abs(f); a >= 1e-6 && a < 1e21 {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	s := strconv.FormatFloat(f, 'e', -1, 64)
	// JavaScript writes e-7, Go e-07.
	if n := len(s); s[n-2] == '0' && (s[n-3] == '-' || s[n-3] == '+') {
		s = s[:n-2] + s[n-1:]
	}
	return s
}
