package compute

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// maxIdleGoroutines limits the goroutines that wait for reuse. Each holds a stack of up to about 16 KiB,
	// until the garbage collector shrinks it.
	maxIdleGoroutines = 128
	// maxConsecutive is the number of functions after which a goroutine lets the scheduler run others.
	maxConsecutive = 16
	// maxBacklogTime is how long functions may follow each other before the goroutines in Go's global run
	// queue get a turn. It equals the scheduler's time slice.
	maxBacklogTime = 10 * time.Millisecond
)

// Goroutines runs functions, such as handlers, as if each had a goroutine of its own: none waits for
// another to return. A function that needs a large stack should call GrowStack. The zero value is ready
// to use. The owner must call Wait.
//
// Functions wait in a queue, and a goroutine that has finished one takes the next. A burst of short
// functions therefore shares one stack that is already grown and in the CPU cache, and adds little to
// Go's run queue. While the queue is not empty, at least one more goroutine is runnable. It takes over
// if a function blocks or is preempted, or if another processor is free.
type Goroutines struct {
	running sync.WaitGroup

	mu         sync.Mutex // guards the following fields
	queue      []func()   // FIFO, from index head
	head       int
	backlog    time.Time       // since when several functions have been waiting without a yield, or zero
	owed       int             // functions that waited for the last yield; there is no other until they have started
	woken      int             // runnable goroutines that have not looked at the queue yet
	processors int             // 0 until first use
	idle       []chan struct{} // the last has the stack that is most likely to be in the CPU cache
	stopped    bool            // goroutines exit instead of becoming idle
}

// Go runs f without waiting for it. f may call runtime.Goexit. As with sync.WaitGroup, Go must
// either happen before Wait or be called by a function that Wait is waiting for.
func (g *Goroutines) Go(f func()) {
	g.mu.Lock()
	if g.processors == 0 {
		g.processors = runtime.GOMAXPROCS(0)
	}
	g.queue = append(g.queue, f)
	g.wakeAndUnlock()
}

// wakeAndUnlock makes another goroutine runnable, unless there is one for each processor and for each
// maxConsecutive functions. With fewer, a long queue would get too small a share of a busy processor.
func (g *Goroutines) wakeAndUnlock() {
	waiting := len(g.queue) - g.head
	if g.woken >= min(waiting, g.processors+waiting/maxConsecutive) {
		g.mu.Unlock()
		return
	}
	g.woken++
	n := len(g.idle)
	if n == 0 {
		g.mu.Unlock()
		g.running.Go(g.run)
		return
	}
	wake := g.idle[n-1]
	g.idle = g.idle[:n-1]
	g.mu.Unlock()
	wake <- struct{}{}
}

func (g *Goroutines) run() {
	wake := make(chan struct{}, 1)
	for woken := true; woken; _, woken = <-wake {
		g.mu.Lock()
		g.yieldIfDueLocked()
		g.woken--
		for n := 0; n < maxConsecutive && g.head < len(g.queue); n++ {
			f := g.dequeueLocked()
			g.wakeAndUnlock()
			f()
			g.mu.Lock()
		}
		if g.stopped || len(g.idle) >= maxIdleGoroutines {
			g.mu.Unlock()
			return
		}
		g.idle = append(g.idle, wake)
		g.mu.Unlock()
	}
}

// yieldIfDueLocked is called by a woken goroutine. Goroutines that wake each other keep their processor's
// local run queue from becoming empty, and the scheduler then rarely looks at the global one, where
// goroutines wait after network input. No other goroutine is woken in place of the yielding one. A yield
// can take long, so the functions that have waited for one start before the next is due.
func (g *Goroutines) yieldIfDueLocked() {
	switch {
	case g.head == len(g.queue):
	case g.backlog.IsZero():
		if len(g.queue)-g.head > 1 { // the usual single function needs no clock
			g.backlog = time.Now()
		}
	case g.owed == 0 && time.Since(g.backlog) >= maxBacklogTime:
		g.mu.Unlock()
		runtime.Gosched()
		g.mu.Lock()
		g.backlog, g.owed = time.Time{}, len(g.queue)-g.head
	}
}

func (g *Goroutines) dequeueLocked() func() {
	f := g.queue[g.head]
	g.queue[g.head], g.owed = nil, max(g.owed-1, 0)
	if g.head++; g.head*2 >= len(g.queue) {
		g.queue, g.head = slices.Delete(g.queue, 0, g.head), 0
	}
	if len(g.queue) == 0 {
		g.backlog = time.Time{}
	}
	return f
}

// Wait waits until all functions have returned and all goroutines have exited. Goroutines are not
// reused afterwards.
func (g *Goroutines) Wait() {
	g.mu.Lock()
	idle := g.idle
	g.idle, g.stopped = nil, true
	g.mu.Unlock()
	for _, wake := range idle {
		close(wake)
	}
	g.running.Wait()
}
