package gateway

import "sync/atomic"

// readerState ensures that at most one goroutine runs a socket's reader, and that the reader is not
// suspended while there is something for it to do. The zero value is the state of a running reader.
type readerState struct {
	flags atomic.Uint32
}

const (
	readerSuspended = 1 << iota // no goroutine runs the reader
	readerNotified              // input may have arrived since the last call of clear
	readerPinned                // the reader is never suspended again
)

// wake notes that input may have arrived. If pin is set, the reader keeps its goroutine from now on.
// If wake returns true, the reader was suspended, and the caller must run it.
func (s *readerState) wake(pin bool) (run bool) {
	set := uint32(readerNotified)
	if pin {
		set |= readerPinned
	}
	for {
		if old := s.flags.Load(); s.flags.CompareAndSwap(old, old&^readerSuspended|set) {
			return old&readerSuspended != 0
		}
	}
}

// clear must be followed by a read. It reports whether the reader is pinned.
func (s *readerState) clear() (pinned bool) {
	return s.flags.And(^uint32(readerNotified))&readerPinned != 0
}

// suspend reports whether the reader is now suspended. The caller must then no longer access it.
func (s *readerState) suspend() bool { return s.flags.CompareAndSwap(0, readerSuspended) }
