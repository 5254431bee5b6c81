package host

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// minKeyRetention is the age below which an idempotency record is never evicted.
const minKeyRetention = 10 * time.Minute

// reserve checks the limits for a new key. If the client is over its share, its oldest records
// beyond minKeyRetention are deleted in the request's first batch.
func (l idempotencyLookup) reserve() error {
	act, host, key, object := l.act, l.act.host, l.key, l.act.target.ID
	all, err := host.store.IdempotencyTotals(object)
	if err != nil {
		return act.fault("could not count an object's idempotency keys", err.Error(), "")
	}
	own, err := host.store.ClientIdempotencyTotals(object, key.Client)
	if err != nil {
		return act.fault("could not count a client's idempotency keys", err.Error(), "")
	}
	act.mu.Lock()
	running, ownRunning := act.writes.Requests.Count(key.Client)
	act.mu.Unlock()
	all.Keys += running // some may be counted twice for a moment
	own.Keys += ownRunning
	over := host.keys.limits.Excess(all, own)
	if key.Client == (record.ClientID{}) && !host.keys.limits.Full(all) {
		over = 0 // object calls have no per-client limit
	}
	if over == 0 {
		return nil
	}
	until := time.Now().Add(host.keys.limits.TTL - minKeyRetention).UnixMilli()
	oldest, err := host.store.OldestKeys(object, key.Client, until, over)
	if err != nil {
		return act.fault("could not read a client's idempotency keys", err.Error(), "")
	}
	if len(oldest) == 0 {
		return actor.ErrTooManyIdempotencyKeys
	}
	for _, k := range oldest {
		key.Evicted = append(key.Evicted, record.IdempotencyChange{Op: record.IdempotencyExpired, Key: k.Key, Expires: k.Expires})
	}
	return nil
}
