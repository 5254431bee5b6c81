package compute

import "sync"

// maxIdleGoroutines limits the goroutines that wait for reuse. Each holds a stack of up to about 16 KiB,
// until the garbage collector shrinks it.
const maxIdleGoroutines = 128

// Goroutines runs functions, such as handlers, each on a goroutine of its own. It reuses goroutines,
// because growing a new stack is a large part of a short request. A function that needs a large
// stack should call GrowStack. The zero value is ready to use. The owner must call Wait.
type Goroutines struct {
	running sync.WaitGroup

	mu      sync.Mutex    // guards the following fields
	idle    []chan func() // the last has the stack that is most likely to be in the CPU cache
	stopped bool          // goroutines exit instead of becoming idle
}

// Go runs f without waiting for it. f may call runtime.Goexit. As with sync.WaitGroup, Go must
// either happen before Wait or be called by a function that Wait is waiting for.
func (g *Goroutines) Go(f func()) {
	g.mu.Lock()
	n := len(g.idle)
	if n == 0 {
		g.mu.Unlock()
		g.running.Go(func() { g.run(f) })
		return
	}
	next := g.idle[n-1]
	g.idle = g.idle[:n-1]
	g.mu.Unlock()
	next <- f
}

func (g *Goroutines) run(f func()) {
	next := make(chan func(), 1)
	for ; f != nil; f = <-next {
		f()
		if !g.addIdle(next) {
			return
		}
	}
}

// addIdle offers a goroutine for reuse. If it returns false, the goroutine must exit.
func (g *Goroutines) addIdle(next chan func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped || len(g.idle) >= maxIdleGoroutines {
		return false
	}
	g.idle = append(g.idle, next)
	return true
}

// Wait waits until all functions have returned and all goroutines have exited. Goroutines are not
// reused afterwards.
func (g *Goroutines) Wait() {
	g.mu.Lock()
	idle := g.idle
	g.idle, g.stopped = nil, true
	g.mu.Unlock()
	for _, next := range idle {
		close(next)
	}
	g.running.Wait()
}
