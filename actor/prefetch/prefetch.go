package prefetch

import "unsafe"

// maxBytes limits one prefetch, so that its cost does not grow with the data.
const maxBytes = 2 << 10

// Value prefetches *p, or its first 2 KiB. p may be nil.
func Value[T any](p *T) {
	if p != nil {
		lines(unsafe.Pointer(p), min(unsafe.Sizeof(*p), maxBytes)) //nolint:gosec // the memory is not accessed
	}
}

// Slice prefetches the elements of s, or their first 2 KiB.
func Slice[T any](s []T) {
	if len(s) > 0 {
		lines(unsafe.Pointer(&s[0]), min(uintptr(len(s))*unsafe.Sizeof(s[0]), maxBytes)) //nolint:gosec // the memory is not accessed
	}
}
