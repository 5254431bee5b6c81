package engine

import (
	"sync/atomic"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// heap is the memory of one VM, outside of Go's heap. It knows its blocks, so that all can be given back at once: also those
// of a VM whose engine failed, and those that references left behind keep alive.
type heap struct {
	blocks    map[uintptr]int64 // address to size
	limit     int64
	exhausted bool // more was wanted than limit allows
	size      atomic.Int64
}

// blockCost is what a block takes beside its content.
const blockCost = 16

func newHeap(limit int64) *heap { return &heap{blocks: map[uintptr]int64{}, limit: limit} }

func (h *heap) take(tls *libc.TLS, size int64) uintptr {
	if h.size.Load()+size > h.limit {
		h.exhausted = true
		return 0
	}
	p := libc.Xmalloc(tls, lib.Size_t(size))
	if p == 0 {
		h.exhausted = true
		return 0
	}
	h.blocks[p] = size
	h.size.Add(size + blockCost)
	return p
}

func (h *heap) give(tls *libc.TLS, p uintptr) {
	if p == 0 {
		return
	}
	h.size.Add(-h.blocks[p] - blockCost)
	delete(h.blocks, p)
	libc.Xfree(tls, p)
}

func (h *heap) resize(tls *libc.TLS, p uintptr, size int64) uintptr {
	old := h.blocks[p]
	if h.size.Load()+size-old > h.limit {
		h.exhausted = true
		return 0
	}
	q := libc.Xrealloc(tls, p, lib.Size_t(size))
	if q == 0 {
		h.exhausted = true
		return 0
	}
	delete(h.blocks, p)
	h.blocks[q] = size
	h.size.Add(size - old)
	return q
}

func (h *heap) free(tls *libc.TLS) {
	for p := range h.blocks {
		libc.Xfree(tls, p)
	}
	h.blocks = nil
	h.size.Store(0)
}

// heapFunctions returns the address of the engine's table of allocation functions. The engine takes small objects out of
// blocks of 4 KiB by itself; only these blocks and larger objects come here.
func (vm *VM) heapFunctions() uintptr {
	h := vm.heap
	// The engine decides by malloc_size when to look for garbage.
	count := func(state uintptr) {
		(*lib.TJSMallocState)(pointer(state)).Fmalloc_size = lib.Tsize_t(h.size.Load())
	}
	functions := (*lib.TJSMallocFunctions)(pointer(vm.c.scratch))
	functions.Fjs_malloc = vm.address(func(tls *libc.TLS, state uintptr, size lib.Tsize_t) uintptr {
		defer count(state)
		vm.collectInTime()
		return h.take(tls, int64(size))
	})
	functions.Fjs_free = vm.address(func(tls *libc.TLS, state, p uintptr) {
		h.give(tls, p)
		count(state)
	})
	functions.Fjs_realloc = vm.address(func(tls *libc.TLS, state, p uintptr, size lib.Tsize_t) uintptr {
		defer count(state)
		switch {
		case p == 0 && size == 0:
			return 0
		case p == 0:
			return h.take(tls, int64(size))
		case size == 0:
			h.give(tls, p)
			return 0
		}
		return h.resize(tls, p, int64(size))
	})
	functions.Fjs_malloc_usable_size = vm.address(func(_ *libc.TLS, p uintptr) lib.Tsize_t {
		return lib.Tsize_t(h.blocks[p])
	})
	return vm.c.scratch
}

// collectInTime has the engine look for garbage before the heap is full. By itself it waits until the heap is half as large
// again as after the last time, which may be more than the limit.
func (vm *VM) collectInTime() {
	if vm.c.runtime == 0 {
		return
	}
	threshold := &(*lib.TJSRuntime)(pointer(vm.c.runtime)).Fmalloc_gc_threshold
	if latest := vm.heap.limit / 8 * 7; int64(*threshold) > latest && vm.heap.size.Load() < vm.heap.limit/4*3 {
		*threshold = lib.Tsize_t(latest)
	}
}

// address returns where the engine finds f, a Go function of the type that the engine expects, and keeps f alive as long as
// the VM. A Go function is the address of its closure, so f can know the VM, and no table of VMs is needed.
func (vm *VM) address(f any) uintptr {
	vm.c.keep = append(vm.c.keep, f)
	return (*[2]uintptr)(unsafe.Pointer(&f))[1]
}

// pointer returns the pointer to an address outside of Go's heap.
func pointer(address uintptr) unsafe.Pointer { return unsafe.Add(nil, address) }
