package activity

import (
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

const (
	// trafficSeconds is the number of complete seconds for which a node retains its traffic.
	trafficSeconds = 300

	// The upper bounds of the latency buckets start at firstBound, and double with every second
	// bucket, up to 37 s. The last bucket also counts all slower requests.
	firstBound     = 50 * time.Microsecond
	latencyBuckets = 40
)

// Sample is the client traffic of one node in one second. A request counts on the node that the
// client sent it to, in the second in which it ended.
type Sample struct {
	Second   int64  `json:"second"` // Unix time
	Requests uint32 `json:"requests"`
	Errors   uint32 `json:"errors"`   // requests that were cut off, or have a status of 500 or more
	Messages uint32 `json:"messages"` // WebSocket messages from clients
	// Latency counts requests by bucket, without trailing zeros. It omits the requests that were
	// rejected before they ran.
	Latency []uint32 `json:"latency"`
	// TickDelay counts the ticks and timers that ran on the node by how late they were, like Latency.
	TickDelay []uint32 `json:"tick_delay"`
}

// traffic counts requests and messages by second.
type traffic struct {
	bounds []float64 // of the latency buckets, in seconds

	mu      sync.Mutex // guards the following field
	seconds [trafficSeconds + 1]counts
}

type counts struct {
	second                     int64
	requests, errors, messages uint32
	latency, tickDelay         [latencyBuckets]uint32
}

func newTraffic() *traffic {
	t := new(traffic)
	for i := range latencyBuckets {
		t.bounds = append(t.bounds, firstBound.Seconds()*math.Exp2(float64(i)/2))
	}
	return t
}

// ObserveClients adds the counting of traffic to the hooks, which must not be nil.
func (s *Service) ObserveClients(server *transport.MetricHooks, sockets *gateway.MetricHooks) {
	requestDone, messageIn := server.RequestDone, sockets.MessageIn
	server.RequestDone = func(class string, status int, code string, took time.Duration) {
		requestDone(class, status, code, took)
		s.traffic.addRequest(status, took)
	}
	sockets.MessageIn = func(bytes int) {
		messageIn(bytes)
		s.traffic.addMessage()
	}
}

// ObserveObjects adds the counting of ticks to the hooks, which must not be nil.
func (s *Service) ObserveObjects(hooks *events.Hooks) {
	timerRun := hooks.TimerRun
	hooks.TimerRun = func(late time.Duration, skipped int) {
		timerRun(late, skipped)
		s.traffic.addTick(late)
	}
}

func (t *traffic) bucket(d time.Duration) int {
	i, _ := slices.BinarySearch(t.bounds[:latencyBuckets-1], d.Seconds())
	return i
}

func (t *traffic) addTick(late time.Duration) {
	bucket, now := t.bucket(late), time.Now().Unix()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.countsLocked(now).tickDelay[bucket]++
}

func (t *traffic) addRequest(status int, took time.Duration) {
	bucket, now := t.bucket(took), time.Now().Unix()
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.countsLocked(now)
	c.requests++
	if status == 0 || status >= http.StatusInternalServerError {
		c.errors++
	}
	if took > 0 {
		c.latency[bucket]++
	}
}

func (t *traffic) addMessage() {
	now := time.Now().Unix()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.countsLocked(now).messages++
}

func (t *traffic) countsLocked(second int64) *counts {
	c := &t.seconds[uint64(second)%uint64(len(t.seconds))]
	if c.second != second {
		*c = counts{second: second}
	}
	return c
}

// samples returns those of the n complete seconds before now that had traffic, oldest first.
func (t *traffic) samples(now time.Time, n int) []Sample {
	samples := []Sample{}
	t.mu.Lock()
	defer t.mu.Unlock()
	for second := now.Unix() - int64(min(n, trafficSeconds)); second < now.Unix(); second++ {
		c := &t.seconds[uint64(second)%uint64(len(t.seconds))]
		if c.second != second {
			continue
		}
		samples = append(samples, Sample{
			Second: second, Requests: c.requests, Errors: c.errors, Messages: c.messages,
			Latency: trimmed(c.latency[:]), TickDelay: trimmed(c.tickDelay[:]),
		})
	}
	return samples
}

// trimmed returns a copy of the buckets without trailing zeros.
func trimmed(buckets []uint32) []uint32 {
	for len(buckets) > 0 && buckets[len(buckets)-1] == 0 {
		buckets = buckets[:len(buckets)-1]
	}
	return append([]uint32{}, buckets...)
}
