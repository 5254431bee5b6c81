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
	// A write triggers a new measurement of free space if the last one is older than checkPeriod.
	// An idle node does not measure.
	checkPeriod = time.Second
	// writeAmplification estimates how often each byte of a batch is written to disk. The log and
	// the state store each write it once, and once more when they flush.
	writeAmplification = 4
	// MinBytes is the smallest supported file system. On a smaller one, the write-ahead logs and
	// memtable flushes of the two databases could fill the disk even while writes are rejected.
	MinBytes = 512 << 20
	// minNewBytes is the free space required to create a node.
	minNewBytes = MinBytes / 2
)

// SpaceMonitor admits writes as long as a reserve stays free, so that the databases can always be
// reopened.
type SpaceMonitor struct {
	// Immutable after Open.
	fs      vfs.FS
	dir     string
	reserve uint64
	log     *slog.Logger
	changed func(full bool, free uint64)
	wake    chan struct{} // capacity 1: requests a measurement
	done    chan struct{} // closed by Close
	running sync.WaitGroup

	left    atomic.Int64              // estimated bytes above the reserve
	half    atomic.Int64              // half of the last measured headroom; with less remaining, Take measures again
	checked atomic.Pointer[time.Time] // time of the last measurement
	full    atomic.Bool
	free    atomic.Uint64 // free and size are 0 if unknown
	size    atomic.Uint64
}

// Usage returns the last measured free and total bytes, or zeros if the file system does not report
// them. It refreshes a stale measurement in the background, so a hung disk cannot block the caller.
func (s *SpaceMonitor) Usage() (free, size uint64) {
	if time.Since(*s.checked.Load()) > checkPeriod {
		s.requestRefresh()
	}
	return s.free.Load(), s.size.Load()
}

// Full reports whether writes are being rejected for lack of space.
func (s *SpaceMonitor) Full() bool { return s.full.Load() }

// Open starts monitoring the file system of dir. The callback is called whenever free space falls
// below the reserve or recovers. The reserve is given in bytes.
func Open(fsys vfs.FS, dir string, reserve uint64, log *slog.Logger, full func(full bool, free uint64)) (*SpaceMonitor, error) {
	s := &SpaceMonitor{
		fs: fsys, dir: dir, reserve: reserve, log: log, changed: full,
		wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
	if err := s.refresh(); err != nil {
		return nil, err
	}
	s.running.Go(s.run)
	return s, nil
}

// CheckSize returns an error if the file system is too small. Only a new node needs free space; an
// existing one must be able to start on a full disk.
func (s *SpaceMonitor) CheckSize(isNew bool) error {
	free, size := s.free.Load(), s.size.Load()
	switch {
	case size == 0:
		return nil // the file system does not report its size
	case size < MinBytes:
		return fmt.Errorf("cluster: the file system of %s has %d MiB, and a node needs at least %d MiB: choose a larger one",
			s.dir, size>>20, MinBytes>>20)
	case isNew && free < minNewBytes:
		return fmt.Errorf("cluster: the file system of %s has %d MiB free, and a new node needs at least %d MiB: free up space "+
			"or choose another one", s.dir, free>>20, minNewBytes>>20)
	}
	return nil
}

// Admit reports whether a batch of n bytes may be written.
func (s *SpaceMonitor) Admit(n int) bool { return s.Take(int64(n) * writeAmplification) }

// Fits reports whether a batch of n bytes would be admitted, without reserving space for it. It
// measures the disk, and so may block.
func (s *SpaceMonitor) Fits(n int64) bool {
	usage, err := s.fs.GetDiskUsage(s.dir)
	return err != nil || uint64(max(n, 0)) <= (max(usage.AvailBytes, s.reserve)-s.reserve)/writeAmplification
}

// Take reserves disk space and reports whether it is available. It does no I/O. It requests a new
// measurement if the last one is stale or half of the measured headroom has been used.
func (s *SpaceMonitor) Take(bytes int64) bool {
	left := s.left.Add(-bytes)
	if left < s.half.Load() || s.full.Load() || time.Since(*s.checked.Load()) > checkPeriod {
		s.requestRefresh()
	}
	return left >= 0 && !s.full.Load()
}

func (s *SpaceMonitor) requestRefresh() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *SpaceMonitor) run() {
	for {
		select {
		case <-s.wake:
			if err := s.refresh(); err != nil {
				s.log.Error("failed to measure free disk space", "error", err)
			}
		case <-s.done:
			return
		}
	}
}

// refresh measures free space. A file system that does not report it counts as unlimited.
func (s *SpaceMonitor) refresh() error {
	usage, err := s.fs.GetDiskUsage(s.dir)
	s.checked.Store(new(time.Now()))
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
			s.log.Error("disk full; rejecting writes", "free_bytes", usage.AvailBytes, "reserve_bytes", s.reserve)
		} else {
			s.log.Info("disk space recovered; accepting writes", "free_bytes", usage.AvailBytes)
		}
	}
	return nil
}

func (s *SpaceMonitor) setLeft(left int64) {
	s.half.Store(left / 2)
	s.left.Store(left)
}

// Close stops the monitor and waits for it to exit.
func (s *SpaceMonitor) Close() {
	close(s.done)
	s.running.Wait()
}
