package engine

import (
	"bytes"
	"math/big"
	"slices"

	lib "modernc.org/libquickjs"
)

// Bytes returns a new ArrayBuffer with a copy of b.
func (vm *VM) Bytes(b []byte) Value {
	if !vm.usable() {
		return Value{}
	}
	if len(b) == 0 {
		return vm.adopt(lib.XJS_NewArrayBufferCopy(vm.c.tls, vm.c.context, vm.c.scratch, 0))
	}
	p := lib.Xjs_malloc(vm.c.tls, vm.c.context, lib.Tsize_t(len(b)))
	if p == 0 {
		vm.recordOutOfMemory()
		return Value{}
	}
	copy(vm.bytes(p, len(b)), b)
	return vm.adopt(lib.XJS_NewArrayBuffer(vm.c.tls, vm.c.context, p, lib.Tsize_t(len(b)), vm.hosts.freeBuffer, 0, 0))
}

// Data returns a copy of the contents of an ArrayBuffer, typed array or DataView. It returns false
// for other values.
func (v Value) Data() ([]byte, bool) {
	b, ok := v.View()
	return bytes.Clone(b), ok
}

// View is like Data but does not copy. The slice is valid until the VM is next used or the current
// host function returns.
func (v Value) View() ([]byte, bool) {
	if !v.IsObject() || !v.vm.usable() {
		return nil, false
	}
	o := (*lib.TJSObject)(pointer(uintptr(v.bits)))
	switch class := int(o.Fclass_id); {
	case class == lib.EJS_CLASS_ARRAY_BUFFER || class == lib.EJS_CLASS_SHARED_ARRAY_BUFFER:
		buffer := (*lib.TJSArrayBuffer)(pointer(o.Fu.Fopaque))
		return v.vm.bytes(buffer.Fdata, int(buffer.Fbyte_length)), true
	case class >= lib.EJS_CLASS_UINT8C_ARRAY && class <= lib.EJS_CLASS_DATAVIEW:
		view := (*lib.TJSTypedArray)(pointer(o.Fu.Fopaque))
		buffer := (*lib.TJSArrayBuffer)(pointer((*lib.TJSObject)(pointer(view.Fbuffer)).Fu.Fopaque))
		from, length, size := int(view.Foffset), int(view.Flength), int(buffer.Fbyte_length)
		if view.Ftrack_rab != 0 {
			length = max(0, size-from)
		}
		if from+length > size { // the buffer was resized or detached
			return nil, true
		}
		return v.vm.bytes(buffer.Fdata, size)[from : from+length], true
	}
	return nil, false
}

// BigInt returns a new BigInt. If i exceeds 2^20 bits, the next call into JavaScript fails with a
// RangeError.
func (vm *VM) BigInt(i *big.Int) Value {
	if !vm.usable() {
		return Value{}
	}
	if i.IsInt64() {
		return vm.adopt(lib.XJS_NewBigInt64(vm.c.tls, vm.c.context, i.Int64()))
	}
	// QuickJS stores 32-bit limbs in two's complement, using the fewest that preserve the sign.
	words := i.BitLen()/32 + 1
	if i.Sign() < 0 && i.BitLen()%32 == 0 && i.TrailingZeroBits() == uint(i.BitLen()-1) {
		words--
	}
	if words > lib.MJS_BIGINT_MAX_SIZE {
		vm.turn.deferredErr = &Error{"RangeError", "Maximum BigInt size exceeded"}
		return Value{}
	}
	if i.Sign() < 0 {
		i = new(big.Int).Add(i, new(big.Int).Lsh(big.NewInt(1), uint(words)*32))
	}
	p := lib.Xjs_malloc(vm.c.tls, vm.c.context, lib.Tsize_t(4+4*words))
	if p == 0 {
		vm.recordOutOfMemory()
		return Value{}
	}
	(*lib.TJSRefCountHeader)(pointer(p - 4)).Fref_count = 1
	(*lib.TJSBigInt)(pointer(p)).Flen1 = lib.Tuint32_t(words)
	limbs := vm.bytes(p+4, 4*words)
	i.FillBytes(limbs)
	slices.Reverse(limbs)
	return Value{vm, uint64(p), lib.EJS_TAG_BIG_INT ^ lib.EJS_TAG_UNDEFINED}
}

// BigInt returns the value of a BigInt, or nil for other types.
func (v Value) BigInt() *big.Int {
	switch v.kind() {
	case lib.EJS_TAG_SHORT_BIG_INT:
		return big.NewInt(int64(int32(uint32(v.bits))))
	case lib.EJS_TAG_BIG_INT:
	default:
		return nil
	}
	p := uintptr(v.bits)
	limbs := bytes.Clone(v.vm.bytes(p+4, 4*int((*lib.TJSBigInt)(pointer(p)).Flen1)))
	slices.Reverse(limbs)
	i := new(big.Int).SetBytes(limbs)
	if limbs[0]&0x80 != 0 {
		i.Sub(i, new(big.Int).Lsh(big.NewInt(1), uint(len(limbs))*8))
	}
	return i
}
