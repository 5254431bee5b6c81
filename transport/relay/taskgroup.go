package relay

import (
	"context"
	"sync"
)

// taskGroup tracks the relay's goroutines. Callers may hold other locks when they start a task.
type taskGroup struct {
	ctx    context.Context // canceled by stop
	cancel context.CancelFunc

	mu      sync.Mutex // guards stopped, and orders running.Add before Wait
	stopped bool
	running sync.WaitGroup
}

func newTaskGroup() *taskGroup {
	ctx, cancel := context.WithCancel(context.Background())
	return &taskGroup{ctx: ctx, cancel: cancel}
}

// spawn runs f in a new goroutine. It reports false after stop.
func (t *taskGroup) spawn(f func()) bool {
	if !t.add() {
		return false
	}
	go func() {
		defer t.done()
		f()
	}()
	return true
}

// add registers the caller as a task, which must later call done. It reports false after stop.
func (t *taskGroup) add() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return false
	}
	t.running.Add(1)
	return true
}

func (t *taskGroup) done() { t.running.Done() }

// spawnChild runs f in a new goroutine, even after stop. Only a running task may call it.
func (t *taskGroup) spawnChild(f func()) { t.running.Go(f) }

// stop cancels ctx and rejects new tasks.
func (t *taskGroup) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	t.cancel()
}

// wait blocks until all tasks have exited. It must be called after stop.
func (t *taskGroup) wait() { t.running.Wait() }
