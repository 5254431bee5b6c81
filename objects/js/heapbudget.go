package js

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// heapStep is how much a VM's heap must grow or shrink before the budget is updated.
const heapStep = 64 << 10

// errHeaps means that no VM can be created, because retiring VMs still hold too much memory.
var errHeaps = fmt.Errorf("%w: JavaScript heaps have reached their memory limit; raise --max-memory-bytes", actor.ErrOverloaded)

// heapBudget tracks the heap size of every VM on a node, as of its last turn. These heaps are
// outside the Go heap.
type heapBudget struct {
	mu       sync.Mutex // guards the following fields
	limit    int64      // 0 means unlimited
	changed  func(bytes int64)
	of       map[*vm]heapUsage
	total    int64
	retiring int64 // the part of total held by retiring VMs
}

type heapUsage struct {
	bytes    int64
	retiring bool
}

// LimitHeaps limits the total heap size of all VMs. Whenever the total changes, the callback
// changed receives the difference in bytes. If the total exceeds the limit, the largest VMs are
// retired: their objects restart in new VMs once their running handlers finish. LimitHeaps must be
// called before Load.
func (rt *Runtime) LimitHeaps(limit int64, changed func(bytes int64)) {
	rt.heaps.mu.Lock()
	defer rt.heaps.mu.Unlock()
	rt.heaps.limit, rt.heaps.changed = limit, changed
}

// count records the size of a VM's heap. A closed VM reports 0.
func (h *heapBudget) count(v *vm, bytes int64) {
	h.mu.Lock()
	was, changed := h.of[v], h.changed
	h.total += bytes - was.bytes
	if was.retiring {
		h.retiring += bytes - was.bytes
	}
	if h.of[v] = (heapUsage{bytes, was.retiring}); bytes == 0 {
		delete(h.of, v)
	}
	h.mu.Unlock()
	changed(bytes - was.bytes)
}

// excess marks the largest VMs as retiring until the rest fit the limit. It returns the marked VMs.
func (h *heapBudget) excess() (largest []*vm) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.limit > 0 && h.total-h.retiring > h.limit {
		var chosen *vm
		for v, heap := range h.of {
			if !heap.retiring && heap.bytes > h.of[chosen].bytes {
				chosen = v
			}
		}
		h.retiring += h.of[chosen].bytes
		h.of[chosen] = heapUsage{h.of[chosen].bytes, true}
		largest = append(largest, chosen)
	}
	return largest
}

// full reports whether there is no room for another VM: the heaps, including retiring ones, exceed
// 1.5 times the limit.
func (h *heapBudget) full() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.limit > 0 && h.total > h.limit+h.limit/2
}

// awaitRoom waits until the budget has room for another VM. It gives up after the time that
// retiring VMs normally need to close.
func (h *heapBudget) awaitRoom(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, waitUntilTimeout+handlerGrace)
	defer cancel()
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	for h.full() && ctx.Err() == nil {
		<-poll.C
	}
}

// shed retires VMs until the others fit the heap limit. The caller must not hold a VM's lock.
func (rt *Runtime) shed() {
	for _, v := range rt.heaps.excess() {
		rt.cfg.Log.Warn("JavaScript heaps exceed their share of --max-memory-bytes; restarting the objects of the largest VM",
			"script", v.script.bundle.Script, "bytes", v.js.Memory())
		v.drain()
	}
}
