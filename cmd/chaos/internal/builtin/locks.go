package builtin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

const (
	lockObjects = 4
	lockTTL     = 3 * time.Second
)

// lockWorkload acquires and releases locks, and checks mutual exclusion and fencing tokens.
type lockWorkload struct{}

func (lockWorkload) Name() string { return "locks" }

// CheckLive implements workload.LiveChecker.
func (l lockWorkload) CheckLive(recorded []workload.Op) []workload.Anomaly { return l.Check(recorded) }

// Guarantee implements workload.GuaranteeDescriber.
func (lockWorkload) Guarantee() string {
	return "No two clients hold a lock at the same time, and fencing tokens grow."
}

func (lockWorkload) Run(ctx context.Context, c *workload.Client) {
	for c.Pace(ctx) {
		object, err := c.Object(ctx, "CoordinationService", c.Random().IntN(lockObjects))
		if err != nil {
			return
		}
		body := fmt.Sprintf(`{"key":"it","ownerId":"%d","ttl":%d,"fencing":true}`, c.Number(), lockTTL.Milliseconds())
		o := c.Do(ctx, object, post, "/lock", body)
		if decode[lockResponse](o).Acquired {
			c.Pace(ctx)
			c.Do(ctx, object, http.MethodDelete, "/lock/it", fmt.Sprintf(`{"ownerId":"%d"}`, c.Number()))
		}
	}
}

type lockResponse struct {
	Acquired, Extended bool
	FencingToken       int64
}

// Read does nothing: the check needs no final state.
func (lockWorkload) Read(context.Context, *workload.Client) error { return nil }

// lockHeldInterval is an interval in which a client certainly held the lock.
type lockHeldInterval struct {
	client     int
	from, to   time.Duration
	taken, end int // numbers of the operations that began and ended the interval
}

func (lockWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		found = append(found, checkTokens(object, opsOf[object])...)
		holds := holdsOf(opsOf[object])
		for i, h := range holds {
			for _, other := range holds[i+1:] {
				if other.from >= h.to {
					break
				}
				if other.client != h.client {
					found = append(found, workload.Anomaly{
						Object: object, Ops: []int{h.taken, other.taken, h.end},
						Text: fmt.Sprintf("clients %d and %d both held the lock, from %v to %v", h.client, other.client, other.from, min(h.to, other.to)),
					})
				}
			}
		}
	}
	return found
}

// checkTokens checks that fencing tokens increase. A new grant must have a higher token than every
// grant that completed before the new one was requested.
func checkTokens(object string, recorded []workload.Op) (found []workload.Anomaly) {
	var given []workload.Op
	for _, o := range recorded {
		if a := decode[lockResponse](o); a.Acquired && !a.Extended {
			given = append(given, o)
		}
	}
	token := func(o workload.Op) int64 { return decode[lockResponse](o).FencingToken }
	byEnd := slices.SortedFunc(slices.Values(given), func(a, b workload.Op) int { return cmp.Compare(a.End, b.End) })
	var largest workload.Op // the grant with the highest token among those that ended before o started
	for _, o := range given {
		for ; len(byEnd) > 0 && byEnd[0].End < o.Start; byEnd = byEnd[1:] {
			if token(byEnd[0]) >= token(largest) {
				largest = byEnd[0]
			}
		}
		if token(largest) > 0 && token(o) <= token(largest) {
			found = append(found, workload.Anomaly{
				Object: object, Ops: []int{largest.Number, o.Number},
				Text: fmt.Sprintf("a lock has the fencing token %d, and one before it had %d", token(o), token(largest)),
			})
		}
	}
	return found
}

// holdsOf returns the intervals in which clients certainly held the lock. An interval begins when
// the client receives the grant. It ends when the client sends the release or one TTL after the
// client requested the lock, whichever comes first.
func holdsOf(recorded []workload.Op) (holds []lockHeldInterval) {
	open := make(map[int]lockHeldInterval)
	for _, o := range recorded {
		h, holding := open[o.Client]
		switch {
		case o.Request == "POST /lock" && decode[lockResponse](o).Acquired:
			var body struct{ TTL int64 }
			_ = json.Unmarshal([]byte(o.Body), &body) // encoded by Run
			expires := o.Start + time.Duration(body.TTL)*time.Millisecond
			if holding { // the client extended or reacquired the lock; its own intervals may overlap
				holds = append(holds, h)
			}
			open[o.Client] = lockHeldInterval{client: o.Client, from: o.End, to: expires, taken: o.Number, end: o.Number}
		case holding && o.Request == "DELETE /lock/it":
			h.to, h.end = min(h.to, o.Start), o.Number
			holds = append(holds, h)
			delete(open, o.Client)
		}
	}
	holds = slices.AppendSeq(holds, maps.Values(open))
	holds = slices.DeleteFunc(holds, func(h lockHeldInterval) bool { return h.from >= h.to })
	slices.SortFunc(holds, func(a, b lockHeldInterval) int { return int(a.from - b.from) })
	return holds
}
