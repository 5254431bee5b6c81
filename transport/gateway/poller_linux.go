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
	"github.com/holdfast-dev/holdfast/transport/internal/rawsocket"
)

// Counts are per processor. See "Suspended readers" in transport/DESIGN.md.
const (
	// maxEvents is the number of sockets that one poll can report.
	maxEvents = 4096
	// minBatch readers delay other goroutines by a fraction of a millisecond.
	minBatch = 16
	// maxResumeDelay is the time within which the poller resumes all readers of one poll.
	maxResumeDelay = 500 * time.Millisecond
	// If the poller waits longer than longWait for its turn, other work has filled the run queue, and
	// small batches no longer keep it short. A batch then has one reader for each further waitPerReader.
	longWait      = 20 * time.Millisecond
	waitPerReader = 100 * time.Microsecond
)

// pollProgress divides the events of one poll into batches.
type pollProgress struct {
	processors int
	events     int
	resumed    int
}

// next returns the size of the next batch. elapsed is the time since the poll, and waited is the time
// since the previous batch.
func (p *pollProgress) next(elapsed, waited time.Duration) int {
	overdue := int(time.Duration(p.events)*min(elapsed, maxResumeDelay)/maxResumeDelay) - p.resumed
	share := int(min(max((waited-longWait)/waitPerReader, minBatch), maxEvents)) * p.processors
	size := min(max(overdue, share), p.events-p.resumed)
	p.resumed += size
	return size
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

	mu      sync.Mutex // guards the following fields; leaf lock
	file    *os.File   // the epoll instance, or nil
	epoll   int        // the descriptor of file
	sockets []*socket  // by descriptor
}

// add watches a socket until it is closed, and returns its descriptor. It must not be
// called after close.
func (p *readPoller) add(s *socket, raw *rawsocket.Handle) (descriptor int, err error) {
	err = raw.Control(func(fd int) error {
		descriptor = fd
		p.mu.Lock()
		defer p.mu.Unlock()
		if err := p.startLocked(); err != nil {
			return err
		}
		event := unix.EpollEvent{Events: unix.EPOLLIN | pinEvents | unix.EPOLLET, Fd: int32(fd)}
		if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, fd, &event); err != nil {
			return os.NewSyscallError("epoll_ctl", err)
		}
		if missing := fd + 1 - len(p.sockets); missing > 0 {
			p.sockets = slices.Grow(p.sockets, missing)[:fd+1]
		}
		p.sockets[fd] = s
		return nil
	})
	return descriptor, err
}

// remove forgets a socket. Its descriptor may already belong to another one.
func (p *readPoller) remove(s *socket, descriptor int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sockets[descriptor] == s {
		p.sockets[descriptor] = nil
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
	events := make([]unix.EpollEvent, maxEvents*processors)
	previous := time.Now() // end of the previous batch
	_ = epoll.Read(func(fd uintptr) bool {
		for {
			ready := poll(fd, events)
			if len(ready) < minBatch*processors {
				p.resume(ready)
				previous = time.Now()
				return false // no event is left, so the next one makes the instance readable again
			}
			progress, polled := pollProgress{processors: processors, events: len(ready)}, time.Now()
			for len(ready) > 0 {
				// The wait may include idle time, because the poller cannot tell when it became runnable.
				size := progress.next(time.Since(polled), time.Since(previous))
				p.resume(ready[:size])
				ready, previous = ready[size:], time.Now()
				runtime.Gosched() // let the goroutines in the global run queue have their turn
			}
		}
	})
}

// poll fills events without blocking, and returns the filled part.
func poll(epoll uintptr, events []unix.EpollEvent) []unix.EpollEvent {
	for {
		// With a timeout of zero the call does not block, so it can bypass the scheduler, as rawsocket does.
		//nolint:gosec // the pointer is converted in the call's argument list, as package unsafe requires
		n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, epoll, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
		switch errno {
		case 0:
			return events[:n]
		case unix.EINTR:
		default:
			return nil
		}
	}
}

// resume resumes the readers of the events, and waits until each has started to run.
func (p *readPoller) resume(events []unix.EpollEvent) {
	// If a descriptor has been reused meanwhile, the new socket's reader wakes, or is pinned, for nothing.
	sockets := make([]*socket, 0, minBatch)
	p.mu.Lock()
	for _, event := range events {
		sockets = append(sockets, p.sockets[event.Fd])
	}
	p.mu.Unlock()
	for i, s := range sockets {
		if s != nil && s.in.state.wake(events[i].Events&pinEvents != 0) {
			p.batch.Add(1)
			p.workers.Go(func() {
				p.batch.Done()
				s.in.run()
			})
		}
	}
	p.batch.Wait()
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
