package gateway

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/actor/compute"
)

// The size of a batch, per processor. The smallest batch delays other goroutines by a fraction of a
// millisecond. It grows by one for each waitPerReader that the poller has waited for its turn, so
// that input keeps a share of the CPU however long the run queue is.
const (
	minBatch      = 16
	maxBatch      = 1024
	waitPerReader = 100 * time.Microsecond
)

func batchSize(waited time.Duration) int {
	return int(min(max(waited/waitPerReader, minBatch), maxBatch))
}

// pinEvents are the conditions under which a short read leaves something unread, and no further event
// follows: the end of the connection, and TCP's urgent mark, at which a read stops.
const pinEvents = unix.EPOLLRDHUP | unix.EPOLLHUP | unix.EPOLLERR | unix.EPOLLPRI

// readPoller resumes suspended readers when their sockets have input. It resumes one batch at a
// time, so under overload the input waits in the kernel instead of Go's run queue, where it would
// delay timers, commits and heartbeats. The zero value is ready to use, and holds no resources
// until the first add.
type readPoller struct {
	running sync.WaitGroup
	batch   sync.WaitGroup // the resumed readers that have not started to run
	workers compute.Goroutines

	mu      sync.Mutex      // guards the following fields; leaf lock
	file    *os.File        // the epoll instance, or nil
	epoll   int             // the descriptor of file
	readers []*socketReader // by descriptor
}

// add watches a reader's socket until it is closed, and returns its descriptor. It must not be
// called after close.
func (p *readPoller) add(r *socketReader, socket syscall.RawConn) (descriptor int, err error) {
	closed := socket.Control(func(fd uintptr) {
		descriptor = int(fd)
		p.mu.Lock()
		defer p.mu.Unlock()
		if err = p.startLocked(); err != nil {
			return
		}
		event := unix.EpollEvent{Events: unix.EPOLLIN | pinEvents | unix.EPOLLET, Fd: int32(fd)}
		if err = os.NewSyscallError("epoll_ctl", unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, descriptor, &event)); err != nil {
			return
		}
		if missing := descriptor + 1 - len(p.readers); missing > 0 {
			p.readers = slices.Grow(p.readers, missing)[:descriptor+1]
		}
		p.readers[descriptor] = r
	})
	if closed != nil {
		return 0, closed
	}
	return descriptor, err
}

// remove forgets a reader. Its descriptor may already belong to another socket.
func (p *readPoller) remove(r *socketReader, descriptor int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.readers[descriptor] == r {
		p.readers[descriptor] = nil
	}
}

func (p *readPoller) startLocked() error {
	if p.file != nil {
		return nil
	}
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	// Go's own poller watches a non-blocking file, so waiting for events occupies no thread.
	_ = unix.SetNonblock(epoll, true) // a failure shows up in SetDeadline
	file := os.NewFile(uintptr(epoll), "epoll")
	raw, _ := file.SyscallConn() // fails only for a nil file
	if err := file.SetDeadline(time.Time{}); err != nil {
		_ = file.Close()
		return fmt.Errorf("watch an epoll instance: %w", err)
	}
	p.file, p.epoll = file, epoll
	p.running.Go(func() { p.run(raw) })
	return nil
}

// run resumes readers until the epoll instance is closed.
func (p *readPoller) run(epoll syscall.RawConn) {
	processors := runtime.GOMAXPROCS(0)
	events := make([]unix.EpollEvent, maxBatch*processors)
	previous := time.Now() // end of the previous batch
	_ = epoll.Read(func(fd uintptr) bool {
		for {
			// The wait may include idle time, because the poller cannot tell when it became runnable.
			more := p.resumeBatch(fd, events[:batchSize(time.Since(previous))*processors])
			if previous = time.Now(); !more {
				return false // no event is left, so the next one makes the instance readable again
			}
			runtime.Gosched() // let the goroutines in the global run queue have their turn
		}
	})
}

// resumeBatch resumes the readers of the next events, and waits until each has started to run. It
// reports whether there may be more events.
func (p *readPoller) resumeBatch(epoll uintptr, events []unix.EpollEvent) (more bool) {
	// With a timeout of zero the call does not block, so it can bypass the scheduler; see transfer.
	//nolint:gosec // the pointer is converted in the call's argument list, as package unsafe requires
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, epoll, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return errno == unix.EINTR
	}
	for _, event := range events[:n] {
		// If the descriptor has been reused meanwhile, the new socket's reader wakes for nothing.
		p.mu.Lock()
		r := p.readers[event.Fd]
		p.mu.Unlock()
		if r != nil && r.state.wake(event.Events&pinEvents != 0) {
			p.batch.Add(1)
			p.workers.Go(func() {
				p.batch.Done()
				r.run()
			})
		}
	}
	p.batch.Wait()
	return int(n) == len(events)
}

// close releases the poller's resources. All readers must have finished.
func (p *readPoller) close() {
	p.mu.Lock()
	file := p.file
	p.mu.Unlock()
	if file != nil {
		_ = file.Close() // fails only if it is closed already
	}
	p.running.Wait()
	p.workers.Wait()
}
