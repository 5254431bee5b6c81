package objects

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	defaultLockTTL = 30_000.0                                   // milliseconds
	maxLockTTL     = float64(24 * time.Hour / time.Millisecond) // milliseconds
)

// coordinationService provides locks that expire, and priority queues.
//
//	POST   /lock         {"key":…,"ownerId":…,"ttl":milliseconds}  {"acquired":…}
//	                     with "fencing":true also {"fencingToken":number}
//	DELETE /lock/{key}   {"ownerId":…}  {"released":true}
//	GET    /locks        {"locks":[…]}
//	POST   /queue        {"queueName":…,"item":…,"priority":number}  {"itemId":…}
//	GET    /queue/{name} removes the oldest item of the highest priority
//
// The fencing token grows with every new lock. A resource that rejects tokens below the highest it
// has seen is safe from an owner whose lock has expired.
//
// Storage: "lock/<key>" holds a lock, which also has an alarm named after the key. "number" holds
// the last sequence number. See queueItem for the keys of queues.
type coordinationService struct {
	storage actor.Storage
	lastSeq int64 // sequence number of the newest lock or item
}

type lock struct {
	LockID     string  `json:"lockId"`
	Key        string  `json:"key"`
	OwnerID    rawJSON `json:"ownerId"`
	AcquiredAt int64   `json:"acquiredAt"`
	ExpiresAt  int64   `json:"expiresAt"`
	Number     int64   `json:"number"` // the fencing token; GET /locks also sorts by it
}

func (l lock) held() bool { return now() < l.ExpiresAt }

func (l lock) ownedBy(owner string) bool {
	is, _ := textOf(l.OwnerID)
	return is == owner
}

var (
	errLockRequest = &clientError{http.StatusBadRequest, "Key and ownerId required"}
	errNoLock      = &clientError{http.StatusNotFound, "Lock not found"}
	errNotOwner    = &clientError{http.StatusForbidden, "Not lock owner"}
)

func newCoordinationService(ctx context.Context, state actor.State) (*coordinationService, error) {
	storage := state.Storage()
	number, _, err := actor.Get[int64](ctx, storage, "number")
	return &coordinationService{storage, number}, err
}

// ServeHTTP implements http.Handler.
func (c *coordinationService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	respond(w, r, c.route)
}

func (c *coordinationService) route(r *http.Request) (any, error) {
	path := r.URL.EscapedPath()
	lockKey, isLock := pathParam(path, "/lock/")
	queueName, isQueue := pathParam(path, "/queue/")
	switch {
	case r.Method == http.MethodPost && path == "/lock":
		return c.acquire(r)
	case r.Method == http.MethodDelete && isLock:
		return c.release(r, lockKey)
	case r.Method == http.MethodGet && path == "/locks":
		return c.list(r.Context())
	case r.Method == http.MethodPost && path == "/queue":
		return c.enqueue(r)
	case r.Method == http.MethodGet && isQueue:
		return c.dequeue(r.Context(), queueName)
	}
	return nil, errNotFound
}

func (c *coordinationService) nextSeq(ctx context.Context) (int64, error) {
	c.lastSeq++
	return c.lastSeq, actor.Put(ctx, c.storage, "number", c.lastSeq)
}

type acquireResponse struct {
	Acquired  bool    `json:"acquired"`
	LockID    string  `json:"lockId,omitempty"`
	HeldBy    rawJSON `json:"heldBy,omitempty"`
	ExpiresAt int64   `json:"expiresAt"`
	Extended  bool    `json:"extended,omitempty"`
	Token     int64   `json:"fencingToken,omitempty"`
}

func (c *coordinationService) acquire(r *http.Request) (any, error) {
	in, err := readObject(r)
	if err != nil {
		return nil, err
	}
	in = withUser(r.Context(), in, "ownerId")
	key, keyed := in.text("key")
	owner, owned := in.text("ownerId")
	ttl, timed := in.number("ttl")
	if in.get("ttl") == nil {
		ttl, timed = defaultLockTTL, true
	}
	if !keyed || !owned || key == "" || owner == "" || !timed || ttl <= 0 || ttl > maxLockTTL {
		return nil, errLockRequest
	}
	ctx := r.Context()
	old, exists, err := actor.Get[lock](ctx, c.storage, "lock/"+key)
	if err != nil {
		return nil, limitAs(err, errLockRequest)
	}
	at := now()
	l := old
	l.ExpiresAt = at + int64(math.Ceil(ttl))
	switch {
	case !exists || !old.held():
		l = lock{newUUID(), key, in.get("ownerId"), at, l.ExpiresAt, 0}
	case !old.ownedBy(owner):
		return acquireResponse{HeldBy: old.OwnerID, ExpiresAt: old.ExpiresAt}, nil
	}
	response := acquireResponse{Acquired: true, LockID: l.LockID, ExpiresAt: l.ExpiresAt, Extended: l.LockID == old.LockID}
	l, err = c.storeLock(ctx, l)
	if string(in.get("fencing")) == "true" {
		response.Token = l.Number
	}
	return response, err
}

// storeLock stores l and returns it with its fencing token set.
func (c *coordinationService) storeLock(ctx context.Context, l lock) (kept lock, err error) {
	// The alarm comes first, so that nothing has been written if the object has too many.
	if err := expire.Schedule(ctx, c.storage, l.Key, time.UnixMilli(l.ExpiresAt), l.Key); err != nil {
		return l, limitAs(err, errLockRequest)
	}
	if l.Number == 0 {
		if l.Number, err = c.nextSeq(ctx); err != nil {
			return l, err
		}
	}
	return l, actor.Put(ctx, c.storage, "lock/"+l.Key, l)
}

func (c *coordinationService) release(r *http.Request, escapedKey string) (any, error) {
	in, err := readObject(r)
	if err != nil {
		return nil, err
	}
	key, err := url.PathUnescape(escapedKey)
	if err != nil || key == "" {
		return nil, errNoLock
	}
	ctx := r.Context()
	l, ok, err := actor.Get[lock](ctx, c.storage, "lock/"+key)
	if err != nil {
		return nil, limitAs(err, errNoLock)
	}
	if !ok || !l.held() {
		return nil, errNoLock
	}
	if owner, ok := withUser(ctx, in, "ownerId").text("ownerId"); !ok || !l.ownedBy(owner) {
		return nil, errNotOwner
	}
	if _, err := c.deleteLock(ctx, key); err != nil {
		return nil, err
	}
	return struct {
		Released bool `json:"released"`
	}{true}, nil
}

func (c *coordinationService) deleteLock(ctx context.Context, key string) (struct{}, error) {
	_, err := c.storage.Delete(ctx, "lock/"+key)
	if err == nil {
		_, err = c.storage.Unschedule(ctx, key)
	}
	return struct{}{}, err
}

type lockEntry struct {
	Key          string  `json:"key"`
	OwnerID      rawJSON `json:"ownerId"`
	AcquiredAt   int64   `json:"acquiredAt"`
	ExpiresAt    int64   `json:"expiresAt"`
	RemainingTTL int64   `json:"remainingTtl"`
}

func (c *coordinationService) list(ctx context.Context) (any, error) {
	var held []lock
	for l, err := range scan[lock](ctx, c.storage, actor.ListOptions{Prefix: "lock/"}) {
		if err != nil {
			return nil, err
		}
		if l.Value.held() {
			held = append(held, l.Value)
		}
	}
	slices.SortFunc(held, func(a, b lock) int { return cmp.Compare(a.Number, b.Number) })
	entries := make([]lockEntry, len(held))
	for i, l := range held {
		entries[i] = lockEntry{l.Key, l.OwnerID, l.AcquiredAt, l.ExpiresAt, l.ExpiresAt - now()}
	}
	return struct {
		Locks []lockEntry `json:"locks"`
	}{entries}, nil
}

// Each queue uses two key ranges. Its name is percent-encoded, so ranges cannot overlap.
//
//	item/<queue>/<rank>/<sequence number>  an item; key order is dequeue order
//	count/<queue>/<rank>                   the number of items of that rank
//
// The counts give an item's position without reading the items before it.

type queueItem struct {
	ID         string  `json:"id"`
	Item       rawJSON `json:"item"`
	EnqueuedAt int64   `json:"enqueuedAt"`
}

var errQueueRequest = &clientError{http.StatusBadRequest, "Queue name and item required"}

// rank encodes a priority as 16 hex digits that sort higher priorities first.
func rank(priority float64) string {
	bits := math.Float64bits(priority + 0) // adding 0 turns -0 into 0
	if bits>>63 == 0 {
		bits ^= math.MaxInt64 // invert the bits, so that larger positive numbers sort first
	}
	return fmt.Sprintf("%016x", bits)
}

func (c *coordinationService) enqueue(r *http.Request) (any, error) {
	in, err := readObject(r)
	if err != nil {
		return nil, err
	}
	name, named := in.text("queueName")
	priority, ranked := in.number("priority")
	if in.get("priority") == nil {
		priority, ranked = 0, true
	}
	if !named || name == "" || in.get("item") == nil || !ranked {
		return nil, errQueueRequest
	}
	ctx := r.Context()
	name, place := url.PathEscape(name), rank(priority)
	item := queueItem{newUUID(), in.get("item"), now()}
	if err := actor.Put(ctx, c.storage, fmt.Sprintf("item/%s/%s/%016d", name, place, c.lastSeq+1), item); err != nil {
		return nil, limitAs(err, errQueueRequest)
	}
	if _, err := c.nextSeq(ctx); err != nil {
		return nil, err
	}
	upTo, length, err := c.adjustCount(ctx, name, place, 1)
	return struct {
		ItemID      string `json:"itemId"`
		Position    int64  `json:"position"`
		QueueLength int64  `json:"queueLength"`
	}{item.ID, upTo - 1, length}, err
}

func (c *coordinationService) dequeue(ctx context.Context, escapedName string) (any, error) {
	name, err := url.PathUnescape(escapedName)
	if err != nil {
		return nil, errNotFound
	}
	name = url.PathEscape(name)
	prefix := "item/" + name + "/"
	first, err := actor.List[queueItem](ctx, c.storage, actor.ListOptions{Prefix: prefix, Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(first) == 0 {
		return struct {
			Item  rawJSON `json:"item"`
			Empty bool    `json:"empty"`
		}{nil, true}, nil
	}
	item := first[0].Value
	if _, err := c.storage.Delete(ctx, first[0].Key); err != nil {
		return nil, err
	}
	place := first[0].Key[len(prefix):][:16]
	_, length, err := c.adjustCount(ctx, name, place, -1)
	return struct {
		Item           rawJSON `json:"item"`
		ItemID         string  `json:"itemId"`
		WaitTime       int64   `json:"waitTime"`
		RemainingItems int64   `json:"remainingItems"`
	}{item.Item, item.ID, now() - item.EnqueuedAt, length}, err
}

// adjustCount adds change to the item count of a rank. It returns the number of items up to and
// including that rank, and the length of the queue.
func (c *coordinationService) adjustCount(ctx context.Context, name, place string, change int64) (upTo, length int64, err error) {
	key := "count/" + name + "/" + place
	n, _, err := actor.Get[int64](ctx, c.storage, key)
	if err != nil {
		return 0, 0, err
	}
	if n += change; n > 0 {
		err = actor.Put(ctx, c.storage, key, n)
	} else {
		_, err = c.storage.Delete(ctx, key)
	}
	if err != nil {
		return 0, 0, err
	}
	counts, err := actor.List[int64](ctx, c.storage, actor.ListOptions{Prefix: "count/" + name + "/"})
	for _, entry := range counts {
		length += entry.Value
		if entry.Key <= key {
			upTo += entry.Value
		}
	}
	return upTo, length, err
}
