package engine

import (
	"math"
	"unsafe"

	lib "modernc.org/libquickjs"
)

// Value is a JavaScript value. The zero Value is undefined.
//
// Objects, strings, symbols and large BigInts are reference counted. The caller owns the values
// that this package returns and must Free each exactly once; freeing other types has no effect.
// Functions borrow their arguments unless they are documented to take ownership.
type Value struct {
	vm   *VM
	bits uint64
	tag  int64 // the QuickJS tag XOR the tag of undefined, so that the zero Value is undefined
}

// rawValue has the layout of lib.TJSValue, whose union field is named differently on each platform.
type rawValue struct {
	bits uint64
	tag  int64
}

func (v Value) js() lib.TJSValue {
	r := rawValue{v.bits, v.tag ^ lib.EJS_TAG_UNDEFINED}
	return *(*lib.TJSValue)(unsafe.Pointer(&r))
}

func (vm *VM) value(v lib.TJSValue) Value {
	r := *(*rawValue)(unsafe.Pointer(&v))
	return Value{vm, r.bits, int64(int32(r.tag)) ^ lib.EJS_TAG_UNDEFINED}
}

func (v Value) kind() int64 { return v.tag ^ lib.EJS_TAG_UNDEFINED }

// Undefined returns undefined, which is also the zero Value.
func Undefined() Value { return Value{} }

// Null returns null.
func Null() Value { return Value{tag: lib.EJS_TAG_NULL ^ lib.EJS_TAG_UNDEFINED} }

// Bool returns true or false.
func Bool(b bool) Value {
	v := Value{tag: lib.EJS_TAG_BOOL ^ lib.EJS_TAG_UNDEFINED}
	if b {
		v.bits = 1
	}
	return v
}

// Number returns a number.
func Number(f float64) Value {
	if i := int32(f); float64(i) == f && (i != 0 || !math.Signbit(f)) {
		return Value{bits: uint64(uint32(i)), tag: lib.EJS_TAG_INT ^ lib.EJS_TAG_UNDEFINED}
	}
	return Value{bits: math.Float64bits(f), tag: lib.EJS_TAG_FLOAT64 ^ lib.EJS_TAG_UNDEFINED}
}

// Free releases the reference.
func (v Value) Free() {
	if v.kind() >= 0 || !v.vm.usable() {
		return
	}
	if count := (*lib.TJSRefCountHeader)(pointer(uintptr(v.bits) - 4)); count.Fref_count > 1 {
		count.Fref_count--
		return
	}
	lib.XFreeValue(v.vm.c.tls, v.vm.c.context, v.js())
}

// Dup returns a new reference to the same value.
func (v Value) Dup() Value {
	if v.kind() < 0 && v.vm.usable() {
		(*lib.TJSRefCountHeader)(pointer(uintptr(v.bits)-4)).Fref_count++
	}
	return v
}

// Type is the result of typeof, except that null has its own type.
type Type string

// The possible results of Value.Type.
const (
	TypeUndefined Type = "undefined"
	TypeNull      Type = "null"
	TypeBoolean   Type = "boolean"
	TypeNumber    Type = "number"
	TypeBigInt    Type = "bigint"
	TypeString    Type = "string"
	TypeSymbol    Type = "symbol"
	TypeFunction  Type = "function"
	TypeObject    Type = "object"
)

// Type returns the value's type.
func (v Value) Type() Type {
	switch v.kind() {
	case lib.EJS_TAG_NULL:
		return TypeNull
	case lib.EJS_TAG_BOOL:
		return TypeBoolean
	case lib.EJS_TAG_INT, lib.EJS_TAG_FLOAT64:
		return TypeNumber
	case lib.EJS_TAG_BIG_INT, lib.EJS_TAG_SHORT_BIG_INT:
		return TypeBigInt
	case lib.EJS_TAG_STRING, lib.EJS_TAG_STRING_ROPE:
		return TypeString
	case lib.EJS_TAG_SYMBOL:
		return TypeSymbol
	case lib.EJS_TAG_OBJECT:
		if lib.XJS_IsFunction(v.vm.c.tls, v.vm.c.context, v.js()) != 0 {
			return TypeFunction
		}
		return TypeObject
	}
	return TypeUndefined
}

// IsUndefined reports whether the value is undefined.
func (v Value) IsUndefined() bool { return v.kind() == lib.EJS_TAG_UNDEFINED }

// IsNullish reports whether the value is undefined or null.
func (v Value) IsNullish() bool { return v.IsUndefined() || v.kind() == lib.EJS_TAG_NULL }

// IsObject reports whether the value is an object, array or function.
func (v Value) IsObject() bool { return v.kind() == lib.EJS_TAG_OBJECT }

// Is reports whether v and w are the same value, like Object.is.
func (v Value) Is(w Value) bool {
	if v.kind() >= 0 && w.kind() >= 0 {
		return v.tag == w.tag && v.bits == w.bits
	}
	vm := v.vm
	if vm == nil || v.kind() >= 0 {
		vm = w.vm
	}
	return lib.XJS_SameValue(vm.c.tls, vm.c.context, v.js(), w.js()) != 0
}

// Float returns the value of a number, or NaN for other types.
func (v Value) Float() float64 {
	switch v.kind() {
	case lib.EJS_TAG_INT:
		return float64(int32(uint32(v.bits)))
	case lib.EJS_TAG_FLOAT64:
		return math.Float64frombits(v.bits)
	}
	return math.NaN()
}

// Int truncates a number and clamps it to the range of int64. It returns 0 for NaN and for other
// types.
func (v Value) Int() int64 {
	f := v.Float()
	switch {
	case f != f:
		return 0
	case f >= math.MaxInt64:
		return math.MaxInt64
	case f <= math.MinInt64:
		return math.MinInt64
	}
	return int64(f)
}

// Truthy converts v to a boolean as JavaScript does.
func (v Value) Truthy() bool {
	switch v.kind() {
	case lib.EJS_TAG_UNDEFINED, lib.EJS_TAG_NULL:
		return false
	case lib.EJS_TAG_BOOL, lib.EJS_TAG_INT:
		return uint32(v.bits) != 0
	case lib.EJS_TAG_FLOAT64:
		f := v.Float()
		return f == f && f != 0
	case lib.EJS_TAG_OBJECT, lib.EJS_TAG_SYMBOL:
		return true
	}
	return lib.XJS_ToBool(v.vm.c.tls, v.vm.c.context, v.js()) != 0
}

// Text returns a string as WTF-8, which is UTF-8 that allows lone surrogates. Other primitives are
// converted as by String(). Objects and symbols yield "", because converting an object could run
// user code.
func (v Value) Text() string {
	switch v.kind() {
	case lib.EJS_TAG_UNDEFINED:
		return "undefined"
	case lib.EJS_TAG_NULL:
		return "null"
	case lib.EJS_TAG_BOOL:
		if v.bits == 0 {
			return "false"
		}
		return "true"
	case lib.EJS_TAG_OBJECT, lib.EJS_TAG_SYMBOL:
		return ""
	case lib.EJS_TAG_INT, lib.EJS_TAG_FLOAT64:
		return numberText(v.Float())
	}
	vm := v.vm
	if !vm.usable() {
		return ""
	}
	if v.kind() == lib.EJS_TAG_STRING {
		if c := v.characters(); !c.wide && isASCII(c.bytes) {
			return string(c.bytes)
		}
	}
	p := lib.XJS_ToCStringLen2(vm.c.tls, vm.c.context, vm.c.out, v.js(), 0)
	if p == 0 {
		vm.clearException()
		return ""
	}
	defer lib.XJS_FreeCString(vm.c.tls, vm.c.context, p)
	return string(vm.bytes(p, int(*(*lib.Tsize_t)(pointer(vm.c.out)))))
}
