package engine

import (
	"sync/atomic"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// heapAllocator is the allocator of one VM, outside the Go heap. It tracks every block so that Close can
// free them all, even after a QuickJS failure or a leaked reference.
type heapAllocator struct {
	blocks    map[uintptr]int64 // address to size
	limit     int64
	exhausted bool // an allocation has failed
	size      atomic.Int64
}

// blockOverhead is the bookkeeping cost charged for each block, in bytes.
const blockOverhead = 16

func newHeap(limit int64) *heapAllocator {
	return &heapAllocator{blocks: map[uintptr]int64{}, limit: limit}
}

func (h *heapAllocator) alloc(tls *libc.TLS, size int64) uintptr {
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
	h.size.Add(size + blockOverhead)
	return p
}

func (h *heapAllocator) free(tls *libc.TLS, p uintptr) {
	if p == 0 {
		return
	}
	h.size.Add(-h.blocks[p] - blockOverhead)
	delete(h.blocks, p)
	libc.Xfree(tls, p)
}

func (h *heapAllocator) realloc(tls *libc.TLS, p uintptr, size int64) uintptr {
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

func (h *heapAllocator) freeAll(tls *libc.TLS) {
	for p := range h.blocks {
		libc.Xfree(tls, p)
	}
	h.blocks = nil
	h.size.Store(0)
}

// heapFunctions returns the address of a JSMallocFunctions table. QuickJS allocates small objects
// from 4 KiB arenas, so only arenas and large objects reach these functions.
func (vm *VM) heapFunctions() uintptr {
	h := vm.heap
	// QuickJS triggers garbage collection based on malloc_size.
	count := func(state uintptr) {
		(*lib.TJSMallocState)(pointer(state)).Fmalloc_size = lib.Tsize_t(h.size.Load())
	}
	functions := (*lib.TJSMallocFunctions)(pointer(vm.c.scratch))
	functions.Fjs_malloc = vm.funcPointer(func(tls *libc.TLS, state uintptr, size lib.Tsize_t) uintptr {
		defer count(state)
		vm.capGCThreshold()
		return h.alloc(tls, int64(size))
	})
	functions.Fjs_free = vm.funcPointer(func(tls *libc.TLS, state, p uintptr) {
		h.free(tls, p)
		count(state)
	})
	functions.Fjs_realloc = vm.funcPointer(func(tls *libc.TLS, state, p uintptr, size lib.Tsize_t) uintptr {
		defer count(state)
		switch {
		case p == 0 && size == 0:
			return 0
		case p == 0:
			return h.alloc(tls, int64(size))
		case size == 0:
			h.free(tls, p)
			return 0
		}
		return h.realloc(tls, p, int64(size))
	})
	functions.Fjs_malloc_usable_size = vm.funcPointer(func(_ *libc.TLS, p uintptr) lib.Tsize_t {
		return lib.Tsize_t(h.blocks[p])
	})
	return vm.c.scratch
}

// capGCThreshold makes garbage collection run before the heap is full. By default QuickJS waits
// until the heap has grown by 50% since the last collection, and could hit the memory limit first.
func (vm *VM) capGCThreshold() {
	if vm.c.runtime == 0 {
		return
	}
	threshold := &(*lib.TJSRuntime)(pointer(vm.c.runtime)).Fmalloc_gc_threshold
	if latest := vm.heap.limit / 8 * 7; int64(*threshold) > latest && vm.heap.size.Load() < vm.heap.limit/4*3 {
		*threshold = lib.Tsize_t(latest)
	}
}

// funcPointer returns f as a function pointer for QuickJS and keeps it alive as long as the VM. f
// must have the signature that QuickJS expects. It may be a closure, so no global table of VMs is
// needed.
func (vm *VM) funcPointer(f any) uintptr {
	vm.c.keep = append(vm.c.keep, f)
	return (*[2]uintptr)(unsafe.Pointer(&f))[1]
}

// pointer converts an address outside the Go heap to a pointer.
func pointer(address uintptr) unsafe.Pointer { return unsafe.Add(nil, address) }
