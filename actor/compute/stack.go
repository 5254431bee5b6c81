package compute

import "runtime"

// GrowStack grows a new goroutine's stack to 16 KiB in one step. Otherwise the runtime would double
// it repeatedly, deep inside the interpreter or SQLite, which costs a tenth of a short request. The
// garbage collector shrinks unused stacks.
//
//go:noinline
func GrowStack() {
	var frame [10 << 10]byte
	runtime.KeepAlive(&frame)
}
