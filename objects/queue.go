package objects

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"

	"github.com/holdfast-dev/holdfast/actor"
)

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
	bits := math.Float64bits(priority + 0) // -0 is 0
	if bits>>63 == 0 {
		bits ^= math.MaxInt64 // the higher of two positive numbers comes first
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
