package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The kernel cannot sync /dev/null, so the error also proves that the system call is made.
func TestYieldingSyncReportsErrors(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	if err := os.Symlink(os.DevNull, path); err != nil {
		t.Fatal(err)
	}
	file, err := withYieldingSync(vfs.Default).ReuseForWrite(path, path+".next", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.SyncData(); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("SyncData: %v, want %v", err, syscall.EINVAL)
	}
}

func TestYieldingSyncKeepsOtherFileSystems(t *testing.T) {
	fs := &struct{ vfs.FS }{vfs.Default}
	if withYieldingSync(fs) != vfs.FS(fs) {
		t.Error("syncs bypass a custom file system")
	}
}

// syncBeside writes and syncs a file for as long as more returns true. Meanwhile another goroutine
// keeps calling work. It returns the number of those calls.
func syncBeside(tb testing.TB, fs vfs.FS, more func() bool, work func()) (calls int) {
	tb.Helper()
	file, err := fs.Create(filepath.Join(tb.TempDir(), "log"), vfs.WriteCategoryUnspecified)
	if err != nil {
		tb.Fatal(err)
	}
	defer file.Close()
	var stop atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for ; !stop.Load(); calls++ {
			work()
		}
	})
	for err == nil && more() {
		_, err = file.WriteAt([]byte("entry"), 0)
		err = errors.Join(err, file.SyncData())
	}
	stop.Store(true)
	running.Wait()
	if err != nil {
		tb.Fatal(err)
	}
	return calls
}

// The runtime crashes if it cannot scan the stack of a goroutine that has released its processor.
func TestYieldingSyncDuringGarbageCollection(t *testing.T) {
	var collections atomic.Int32
	syncBeside(t, withYieldingSync(vfs.Default), func() bool { return collections.Load() < 10 }, func() {
		runtime.GC()
		collections.Add(1)
	})
}

// BenchmarkWorkDuringSync reports how often another goroutine runs. Use -cpu=1.
func BenchmarkWorkDuringSync(b *testing.B) {
	for name, fs := range map[string]vfs.FS{"default": vfs.Default, "yielding": withYieldingSync(vfs.Default)} {
		b.Run(name, func(b *testing.B) {
			calls := syncBeside(b, fs, b.Loop, runtime.Gosched)
			b.ReportMetric(float64(calls)/b.Elapsed().Seconds(), "turns/s")
		})
	}
}
