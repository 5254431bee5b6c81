package admission

import (
	"math"
	"runtime"
	"sync"
	"time"
)

const (
	// targetSchedulingDelay applies to the average. A request or a heartbeat is scheduled about ten
	// times on its way, so it stays well within the heartbeat timeout of 500 ms.
	targetSchedulingDelay = 25 * time.Millisecond
	// serviceTime is how long an admitted request should take on a busy node. More concurrency fills
	// log entries and network writes better, but adds latency that the queue cannot control.
	serviceTime = 200 * time.Millisecond
	// idleSchedulingDelay is the average below which processors have time to spare.
	idleSchedulingDelay = 4 * time.Millisecond
	// averagingTime is the time constant of the average. Load comes in waves, one for each commit, so a
	// single measurement says little.
	averagingTime = 100 * time.Millisecond
	// sampleInterval is the pause between two measurements.
	sampleInterval = 10 * time.Millisecond
	// slotsPerProcessor gives the lowest limit. It keeps log entries and network writes well filled,
	// and keeps requests moving when other work uses the processors.
	slotsPerProcessor = 64
	// initialLimitFactor times the lowest limit is the limit when load begins.
	initialLimitFactor = 4
)

// Config configures a Controller. The zero value is valid.
type Config struct {
	// MinLimit is the lowest concurrency limit. Default 64 times GOMAXPROCS.
	MinLimit int
	// SchedulingDelay replaces the measurement of the scheduling delay in tests.
	SchedulingDelay func() time.Duration

	Events MetricHooks
}

// MetricHooks are optional hooks for metrics. They must not block.
type MetricHooks struct {
	Waited func(took time.Duration) // a request has left a queue, with or without a slot
	Shed   func()                   // a request was rejected
	Limit  func(slots int)          // the concurrency limit has changed
}

func (e MetricHooks) withDefaults() MetricHooks {
	if e.Waited == nil {
		e.Waited = func(time.Duration) {}
	}
	if e.Shed == nil {
		e.Shed = func() {}
	}
	if e.Limit == nil {
		e.Limit = func(int) {}
	}
	return e
}

// Controller sets the concurrency limit of a node's queues. It has no goroutine while the load is low.
type Controller struct {
	// Clients admits the requests that arrive at the public listener. Forwarded admits those that
	// arrive from peers. Each has its own slots. If they shared slots, two nodes could fill them
	// with requests that wait for each other.
	Clients, Forwarded *Queue

	cfg     Config
	closing chan struct{}
	sampler sync.WaitGroup

	mu       sync.Mutex    // guards the following fields and those of the queues
	limit    int           // slots per queue
	delay    time.Duration // average scheduling delay
	sampling bool
	closed   bool
}

// New returns a controller, which the caller must close.
func New(cfg Config) *Controller {
	if cfg.MinLimit <= 0 {
		cfg.MinLimit = slotsPerProcessor * runtime.GOMAXPROCS(0)
	}
	if cfg.SchedulingDelay == nil {
		cfg.SchedulingDelay = schedulingDelay
	}
	cfg.Events = cfg.Events.withDefaults()
	c := &Controller{cfg: cfg, closing: make(chan struct{})}
	c.Clients, c.Forwarded = newQueue(c), newQueue(c)
	c.setLimitLocked(initialLimitFactor * cfg.MinLimit)
	return c
}

// schedulingDelay measures one pass through the global run queue, where goroutines also wait after
// network input has woken them.
func schedulingDelay() time.Duration {
	start := time.Now()
	runtime.Gosched()
	return time.Since(start)
}

// Close admits all waiting and future requests, and waits for the controller's goroutine.
func (c *Controller) Close() {
	c.mu.Lock()
	if !c.closed {
		c.closed = true
		close(c.closing)
		c.Clients.admitLocked()
		c.Forwarded.admitLocked()
	}
	c.mu.Unlock()
	c.sampler.Wait()
}

func (c *Controller) setLimitLocked(limit int) {
	c.limit = max(limit, c.cfg.MinLimit)
	c.cfg.Events.Limit(c.limit)
}

func (c *Controller) startSamplingLocked() {
	if !c.sampling && !c.closed {
		c.sampling = true
		c.sampler.Go(c.sample)
	}
}

func (c *Controller) sample() {
	for last := time.Now(); ; {
		select {
		case <-time.After(sampleInterval):
		case <-c.closing:
			return
		}
		// The timer is late if the process itself had to wait for a processor.
		delay := time.Since(last) - sampleInterval + c.cfg.SchedulingDelay()
		now := time.Now()
		if !c.update(delay, now, now.Sub(last)) {
			return
		}
		last = now
	}
}

// update applies one measurement, and reports whether the load is high enough to keep measuring.
func (c *Controller) update(delay time.Duration, now time.Time, elapsed time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	used := max(c.Clients.usedLocked(), c.Forwarded.usedLocked())
	waiting := c.Clients.waiting+c.Forwarded.waiting > 0
	c.delay = delay + time.Duration(float64(c.delay-delay)*decay(elapsed, averagingTime))
	switch {
	case !waiting && used < c.cfg.MinLimit:
		c.sampling, c.delay = false, 0
		c.Clients.load, c.Forwarded.load = queueLoad{}, queueLoad{}
		c.setLimitLocked(initialLimitFactor * c.cfg.MinLimit)
		return false
	case min(delay, c.delay) > targetSchedulingDelay:
		keep := (7 + float64(targetSchedulingDelay)/float64(c.delay)) / 8
		c.setLimitLocked(int(keep * float64(min(c.limit, used))))
	case waiting && c.delay < idleSchedulingDelay:
		c.setLimitLocked(c.limit + c.limit/8 + 1)
	case waiting: // by Little's law
		goal := int(max(c.Clients.load.drains(serviceTime), c.Forwarded.load.drains(serviceTime)))
		c.setLimitLocked(c.limit + (goal-c.limit)/8)
	}
	c.Clients.updateLocked(now, elapsed)
	c.Forwarded.updateLocked(now, elapsed)
	return true
}

// decay returns the weight that an exponential average keeps of its past after elapsed.
func decay(elapsed, timeConstant time.Duration) float64 {
	return math.Exp(-float64(elapsed) / float64(timeConstant))
}
