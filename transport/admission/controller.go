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
	// workPerSlot is the processor time above which a request is costly. Costly requests may together
	// need this much for each slot of Config.MinLimit, because a heartbeat can be queued behind them.
	workPerSlot = 500 * time.Microsecond
	// costlyLimitDivisor gives the limit for the most costly requests from Config.MinLimit. The cost
	// includes all other work of the process, which must not bring requests to a halt.
	costlyLimitDivisor = 4
	// initialLimitFactor times the lowest limit is the limit when load begins.
	initialLimitFactor = 4
)

// Config configures a Controller. The zero value is valid.
type Config struct {
	// MinLimit is the lowest concurrency limit for cheap requests. Default 64 times GOMAXPROCS.
	MinLimit int
	// SchedulingDelay replaces the measurement of the scheduling delay in tests.
	SchedulingDelay func() time.Duration
	// ProcessorTime replaces the measurement of the process's total processor time in tests.
	ProcessorTime func() time.Duration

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

	mu         sync.Mutex    // guards the following fields and those of the queues
	limit      int           // slots per queue
	delay      time.Duration // average scheduling delay
	processors float64       // average number of processors that the process uses
	finished   int           // slots released since the last measurement
	finishRate float64       // average number of slots released per second
	sampling   bool
	closed     bool
}

// New returns a controller, which the caller must close.
func New(cfg Config) *Controller {
	if cfg.MinLimit <= 0 {
		cfg.MinLimit = slotsPerProcessor * runtime.GOMAXPROCS(0)
	}
	if cfg.SchedulingDelay == nil {
		cfg.SchedulingDelay = schedulingDelay
	}
	if cfg.ProcessorTime == nil {
		cfg.ProcessorTime = ProcessorTime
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

// setLimitLocked does not lower the limit below MinLimit, unless the processors are busy and requests
// are costly.
func (c *Controller) setLimitLocked(limit int) {
	c.limit = max(limit, min(c.limit, c.cfg.MinLimit))
	if c.delay >= idleSchedulingDelay && c.processors > 0 {
		affordable := float64(c.cfg.MinLimit) * workPerSlot.Seconds() * c.finishRate / c.processors
		if affordable < float64(c.cfg.MinLimit) {
			c.limit = max(min(c.limit, int(affordable)), c.leastLimit())
		}
	}
	c.cfg.Events.Limit(c.limit)
}

// leastLimit is the limit for the most costly requests. Measuring begins when that many slots are in use.
func (c *Controller) leastLimit() int { return max(1, c.cfg.MinLimit/costlyLimitDivisor) }

func (c *Controller) startSamplingLocked() {
	if !c.sampling && !c.closed {
		c.sampling, c.finished = true, 0
		c.sampler.Go(c.sample)
	}
}

func (c *Controller) sample() {
	for last, lastWork := time.Now(), c.cfg.ProcessorTime(); ; {
		select {
		case <-time.After(sampleInterval):
		case <-c.closing:
			return
		}
		// The timer is late if the process itself had to wait for a processor.
		delay := time.Since(last) - sampleInterval + c.cfg.SchedulingDelay()
		now, work := time.Now(), c.cfg.ProcessorTime()
		if !c.update(delay, work-lastWork, now, now.Sub(last)) {
			return
		}
		last, lastWork = now, work
	}
}

// update applies one measurement, and reports whether the load is high enough to keep measuring.
// work is the processor time used during elapsed.
func (c *Controller) update(delay, work time.Duration, now time.Time, elapsed time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	used := max(c.Clients.usedLocked(), c.Forwarded.usedLocked())
	waiting := c.Clients.waiting+c.Forwarded.waiting > 0
	average := func(old, latest float64) float64 { return latest + (old-latest)*decay(elapsed, averagingTime) }
	c.delay = time.Duration(average(float64(c.delay), float64(delay)))
	c.processors = average(c.processors, work.Seconds()/elapsed.Seconds())
	c.finishRate, c.finished = average(c.finishRate, float64(c.finished)/elapsed.Seconds()), 0
	// A limit below MinLimit is kept while the overload lasts, even if the queues are empty for a moment.
	reduced := c.limit < c.cfg.MinLimit && (c.Clients.load.overloaded(now) || c.Forwarded.load.overloaded(now))
	switch {
	case !waiting && used < c.leastLimit() && !reduced:
		c.sampling, c.delay, c.processors, c.finishRate = false, 0, 0, 0
		c.Clients.load, c.Forwarded.load = queueLoad{}, queueLoad{}
		c.setLimitLocked(initialLimitFactor * c.cfg.MinLimit)
		return false
	case min(delay, c.delay) > targetSchedulingDelay:
		keep := (7 + float64(targetSchedulingDelay)/float64(c.delay)) / 8
		c.setLimitLocked(int(keep * float64(min(c.limit, used))))
	case waiting && c.delay < idleSchedulingDelay && c.limit < c.cfg.MinLimit:
		c.setLimitLocked(c.limit + 1) // costly requests may be waiting for another node's processors
	case waiting && c.delay < idleSchedulingDelay:
		c.setLimitLocked(c.limit + c.limit/8 + 1)
	case waiting: // by Little's law
		goal := int(max(c.Clients.load.drains(serviceTime), c.Forwarded.load.drains(serviceTime)))
		c.setLimitLocked(c.limit + (max(goal, c.cfg.MinLimit)-c.limit)/8)
	default:
		c.setLimitLocked(c.limit)
	}
	c.Clients.updateLocked(now, elapsed)
	c.Forwarded.updateLocked(now, elapsed)
	return true
}

// decay returns the weight that an exponential average keeps of its past after elapsed.
func decay(elapsed, timeConstant time.Duration) float64 {
	return math.Exp(-float64(elapsed) / float64(timeConstant))
}
