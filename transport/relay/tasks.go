package relay

import (
	"context"
	"sync"
)

// taskGroup owns the relay's goroutines. Tasks may be started under any other lock.
type tasks struct {
	ctx    context.Context // canceled by stop
	cancel context.CancelFunc

	mu      sync.Mutex // guards stopped, and orders running.Add before Wait
	stopped bool
	running sync.WaitGroup
}

func newTasks() *tasks {
	ctx, cancel := context.WithCancel(context.Background())
	return &tasks{ctx: ctx, cancel: cancel}
}

// spawn runs f in a new goroutine. It reports false after stop.
func (t *tasks) spawn(f func()) bool {
	if !t.enter() {
		return false
	}
	go func() {
		defer t.leave()
		f()
	}()
	return true
}

// add registers the calling goroutine until done. It reports false after stop.
func (t *tasks) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return false
	}
	t.running.Add(1)
	return true
}

func (t *tasks) leave() { t.running.Done() }

// spawnChild runs f in a new goroutine, even after stop. The caller must be a task.
func (t *tasks) also(f func()) { t.running.Go(f) }

// stop cancels ctx and rejects new tasks.
func (t *tasks) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	t.cancel()
}

// wait blocks until all tasks have exited. It must be called after stop.
func (t *tasks) wait() { t.running.Wait() }
