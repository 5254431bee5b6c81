package disk

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// checkPeriod bounds how old the last look at the disk may be while
	// somebody writes. Nobody looks while nobody writes.
	checkPeriod = time.Second
	// batchCost is how many bytes of disk one byte of a batch may take before
	// the next look: log, state, and both once more in a flush.
	batchCost = 4
	// MinBytes is the smallest file system that a node works on. Both databases
	// write their logs, and then once more what was in memory, whatever they are told
	// meanwhile: on a smaller one that alone can fill the disk, and a failed write ends
	// the process.
	MinBytes = 512 << 20
	// minNewBytes must be free where a node begins.
	minNewBytes = MinBytes / 2
)

// Space refuses writes before the disk is full, so that what is left is enough
// to open the databases again and to delete something.
type Space struct {
	// Fixed after Open.
	fs      vfs.FS
	dir     string
	reserve uint64
	log     *slog.Logger
	changed func(full bool, free uint64) // called when writes begin to be refused, or accepted
	kick    chan struct{}                // one slot: run should look now
	done    chan struct{}                // closed when run should end
	running sync.WaitGroup

	left    atomic.Int64 // bytes above the reserve, as far as known
	half    atomic.Int64 // half of what the last look found: below it the next one is due
	checked atomic.Int64 // time of the last look, in ns since 1970
	full    atomic.Bool
	free    atomic.Uint64 // bytes that the last look found, and of how many; 0 of 0: the file system does not tell
	size    atomic.Uint64
}

// Usage returns how many bytes the last look found free, and of how many, and has the
// disk looked at again. It does not wait: a disk may hang. 0 and 0: the file system does
// not tell.
func (s *Space) Usage() (free, size uint64) {
	if time.Now().UnixNano()-s.checked.Load() > int64(checkPeriod) {
		s.kickNow()
	}
	return s.free.Load(), s.size.Load()
}

// Full reports whether writes are refused for want of space.
func (s *Space) Full() bool { return s.full.Load() }

// Open looks at the disk of that directory once and starts the goroutine that looks again.
// full is called when reserve bytes are not free any more, and when they are again.
func Open(fsys vfs.FS, dir string, reserve uint64, log *slog.Logger, full func(full bool, free uint64)) (*Space, error) {
	s := &Space{
		fs: fsys, dir: dir, reserve: reserve, log: log, changed: full,
		kick: make(chan struct{}, 1), done: make(chan struct{}),
	}
	if err := s.look(); err != nil {
		return nil, err
	}
	s.running.Go(s.run)
	return s, nil
}

// Suffices refuses a disk on which the node could not work. A node that has been there
// before starts on a full one, so that something can be deleted.
func (s *Space) Suffices(begins bool) error {
	free, size := s.free.Load(), s.size.Load()
	switch {
	case size == 0:
		return nil // it does not tell
	case size < MinBytes:
		return fmt.Errorf("cluster: the file system of %s has %d MiB, and a node needs at least %d MiB: choose a larger one",
			s.dir, size>>20, MinBytes>>20)
	case begins && free < minNewBytes:
		return fmt.Errorf("cluster: the file system of %s has %d MiB free, and a new node needs at least %d MiB: make room, "+
			"or choose another one", s.dir, free>>20, minNewBytes>>20)
	}
	return nil
}

// Admit reports whether a batch of n bytes may be written.
func (s *Space) Admit(n int) bool { return s.Take(int64(n) * batchCost) }

// Take reports whether so many bytes of disk may be used. It does no I/O: it asks
// the goroutine to look again when the last look is old or used up.
func (s *Space) Take(bytes int64) bool {
	left := s.left.Add(-bytes)
	if left < s.half.Load() || s.full.Load() || time.Now().UnixNano()-s.checked.Load() > int64(checkPeriod) {
		s.kickNow()
	}
	return left >= 0 && !s.full.Load()
}

// kickNow has the disk looked at. It does not block.
func (s *Space) kickNow() {
	select {
	case s.kick <- struct{}{}:
	default:
	}
}

func (s *Space) run() {
	for {
		select {
		case <-s.kick:
			if err := s.look(); err != nil {
				s.log.Error("free disk space is unknown", "error", err)
			}
		case <-s.done:
			return
		}
	}
}

// look asks the file system. One that cannot tell has room.
func (s *Space) look() error {
	usage, err := s.fs.GetDiskUsage(s.dir)
	s.checked.Store(time.Now().UnixNano())
	if errors.Is(err, vfs.ErrUnsupported) {
		s.setLeft(1 << 62)
		return nil
	}
	if err != nil {
		return fmt.Errorf("cluster: free disk space of %s: %w", s.dir, err)
	}
	s.free.Store(usage.AvailBytes)
	s.size.Store(usage.TotalBytes)
	full := usage.AvailBytes < s.reserve
	s.setLeft(int64(min(max(usage.AvailBytes, s.reserve)-s.reserve, 1<<62)))
	if s.full.Swap(full) != full {
		s.changed(full, usage.AvailBytes)
		if full {
			s.log.Error("disk is full, writes are refused", "free_bytes", usage.AvailBytes, "reserve_bytes", s.reserve)
		} else {
			s.log.Info("disk has room again, writes are accepted", "free_bytes", usage.AvailBytes)
		}
	}
	return nil
}

func (s *Space) setLeft(left int64) {
	s.half.Store(left / 2)
	s.left.Store(left)
}

// Close returns when nobody looks at the disk any more.
func (s *Space) Close() {
	close(s.done)
	s.running.Wait()
}
