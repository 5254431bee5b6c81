package backup_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
)

// memoryLocation is a blob.Store with faults. Unlike a directory, it can hang in virtual time.
type memoryLocation struct {
	locationState

	mu sync.Mutex // guards locationState
}

type locationState struct {
	files    map[string][]byte
	hung     bool
	failRate float64 // of all operations; half of the failed writes take effect
	capacity int     // in bytes; 0 means no limit
}

var errLocation = errors.New("the location has a fault")

func newMemoryLocation() *memoryLocation {
	return &memoryLocation{locationState: locationState{files: make(map[string][]byte)}}
}

func (l *memoryLocation) change(f func(*locationState)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&l.locationState)
}

func (s *locationState) size() (bytes int) {
	for _, data := range s.files {
		bytes += len(data)
	}
	return bytes
}

// names returns the sorted names of the files that contain a text.
func (s *locationState) names(text string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.files)), func(name string) bool { return !strings.Contains(name, text) })
}

// use makes a node back up to the location.
func (l *memoryLocation) use(cfg *holdfast.Config, schedule holdfast.BackupConfig) {
	schedule.Location = "memory"
	cfg.Backup, internalnode.ExtrasOf(&cfg.Internal).Backup = &schedule, func(cfg *backup.Config) { cfg.Store = l }
}

// snapshot returns an archive with the current files and without faults. The caller must close it.
func (l *memoryLocation) snapshot(t *testing.T) *archive.Archive {
	t.Helper()
	copied := newMemoryLocation()
	l.change(func(s *locationState) { copied.files = maps.Clone(s.files) })
	a, err := archive.Open(archive.Config{Store: copied})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func (l *memoryLocation) do(ctx context.Context, operation func(*locationState) error) (err error) {
	for hung := true; hung && ctx.Err() == nil; {
		l.change(func(s *locationState) {
			switch chance := rand.Float64(); {
			case s.hung:
				return
			case chance < s.failRate/2:
				err = errLocation
			case chance < s.failRate:
				_, err = operation(s), errLocation
			default:
				err = operation(s)
			}
			hung = false
		})
		if !hung {
			return err
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (l *memoryLocation) Put(ctx context.Context, name string, data []byte) error {
	return l.do(ctx, func(s *locationState) error {
		if s.capacity > 0 && s.size()+len(data) > s.capacity {
			return errors.New("the location is full")
		}
		s.files[name] = data
		return nil
	})
}

func (l *memoryLocation) Get(ctx context.Context, name string) (data []byte, err error) {
	err = l.do(ctx, func(s *locationState) error {
		if data = s.files[name]; data == nil {
			return fs.ErrNotExist
		}
		return nil
	})
	return data, err
}

func (l *memoryLocation) List(ctx context.Context, dir, after string) (names []string, err error) {
	err = l.do(ctx, func(s *locationState) error {
		for name := range s.files {
			if rest, ok := strings.CutPrefix(name, dir); ok {
				if entry := strings.SplitAfter(rest, "/")[0]; entry > after {
					names = append(names, entry)
				}
			}
		}
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

func (l *memoryLocation) Delete(ctx context.Context, name string) error {
	return l.do(ctx, func(s *locationState) error { delete(s.files, name); return nil })
}

func (*memoryLocation) Describe(name string) string { return "memory/" + name }

func (*memoryLocation) Close() {}
