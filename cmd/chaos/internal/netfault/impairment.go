package netfault

import (
	"math/rand/v2"
	"time"
)

// Impairment describes the faults of one direction of a link. The zero value means none.
type Impairment struct {
	Cut       bool    // silently drop all packets
	Loss      float64 // fraction of packets dropped
	Duplicate float64 // fraction of packets duplicated
	Delay     time.Duration
	Jitter    time.Duration // maximum additional delay; preserves order
	Rate      int64         // bytes per second; 0 is unlimited
}

// copies returns how many copies of a packet to deliver.
func (w Impairment) copies() int {
	switch {
	case w.Cut, w.Loss > 0 && rand.Float64() < w.Loss:
		return 0
	case w.Duplicate > 0 && rand.Float64() < w.Duplicate:
		return 2
	}
	return 1
}

// instant reports whether packets are delivered without delay.
func (w Impairment) instant() bool { return w.Delay == 0 && w.Jitter == 0 && w.Rate == 0 }

// maxQueued limits the bytes queued on one route. Further packets are dropped, as by a router.
const maxQueued = 4 << 20

// delayQueue schedules the delayed packets of one route.
type delayQueue struct {
	bytes int
	last  time.Time // when the last packet arrives
	free  time.Time // when the rate limit admits the next packet
}

// arrival returns the delivery time of a packet sent now. ok is false if the queue is full.
func (q *delayQueue) arrival(w Impairment, size int, now time.Time) (at time.Time, ok bool) {
	if q.bytes+size > maxQueued {
		return time.Time{}, false
	}
	at = now
	if w.Rate > 0 {
		if q.free.Before(now) {
			q.free = now
		}
		q.free = q.free.Add(time.Duration(int64(size) * int64(time.Second) / w.Rate))
		at = q.free
	}
	at = at.Add(w.Delay)
	if w.Jitter > 0 {
		at = at.Add(rand.N(w.Jitter))
	}
	if at.Before(q.last) {
		at = q.last
	}
	q.last = at
	q.bytes += size
	return at, true
}
