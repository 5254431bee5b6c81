package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

// projection is a view derived from the events, as named rows of JSON. Storage holds the rows as of
// the last snapshot, and memory holds the rows changed since. An activation replays the events
// after the snapshot; automatic snapshots limit their number.
//
// Storage: "row/<projection>/<row>" holds a row, and "snapshot/<projection>" the snapshot's
// version.
type projection struct {
	// Immutable. The reducer returns the rows that an event changes, without changing them.
	name    string
	storage *actor.Storage
	reducer func(ctx context.Context, p *projection, f parsedEvent) (rowChanges, error)
	render  func(all jsonObject) any // builds the response from the rows, sorted by name

	// Changes since the last snapshot.
	changed rowChanges
	events  int
	bytes   int
}

// rowChanges maps row names to new values. A nil value deletes the row.
type rowChanges map[string]rawJSON

type snapshot struct {
	Version   int64 `json:"version"`
	CreatedAt int64 `json:"createdAt"`
}

const (
	eventsPerSnapshot = 100
	bytesPerSnapshot  = 1 << 20
)

func loadProjections(ctx context.Context, storage *actor.Storage) ([]*projection, error) {
	projections := []*projection{
		{name: "user_summary", reducer: userSummary, render: func(all jsonObject) any { return all }},
		{name: "order_totals", reducer: orderTotals, render: renderTotals},
		{name: "activity_log", reducer: activityLog, render: renderActivities},
	}
	for _, p := range projections {
		p.storage, p.changed = storage, rowChanges{}
		last, _, err := actor.Get[snapshot](ctx, storage, "snapshot/"+p.name)
		if err != nil {
			return nil, err
		}
		for e, err := range scan[event](ctx, storage, eventsFrom(last.Version+1)) {
			if err != nil {
				return nil, err
			}
			f, err := parseEvent(e.Value)
			if err != nil {
				return nil, fmt.Errorf("objects: read event %d: %w", e.Value.Version, err)
			}
			change, err := p.reducer(ctx, p, f)
			if err != nil {
				return nil, fmt.Errorf("objects: project event %d: %w", e.Value.Version, err)
			}
			p.apply(change)
		}
	}
	return projections, nil
}

// row returns the current value of a row. ok is false if it does not exist.
func row[T any](ctx context.Context, p *projection, name string) (r T, ok bool, err error) {
	data, changed := p.changed[name]
	switch {
	case !changed:
		return actor.Get[T](ctx, p.storage, "row/"+p.name+"/"+name)
	case data == nil:
		return r, false, nil
	}
	return r, true, json.Unmarshal(data, &r)
}

// apply records the changes of one event in memory.
func (p *projection) apply(change rowChanges) {
	maps.Copy(p.changed, change)
	p.events++
	for _, r := range change {
		p.bytes += len(r)
	}
}

func (p *projection) snapshotDue() bool {
	return p.events >= eventsPerSnapshot || p.bytes >= bytesPerSnapshot
}

// save writes a snapshot.
func (p *projection) save(ctx context.Context, version int64) error {
	for name, r := range p.changed {
		key := "row/" + p.name + "/" + name
		var err error
		if r == nil {
			_, err = p.storage.Delete(ctx, key)
		} else {
			err = actor.Put(ctx, p.storage, key, r)
		}
		if err != nil {
			return err
		}
	}
	p.changed, p.events, p.bytes = rowChanges{}, 0, 0
	return actor.Put(ctx, p.storage, "snapshot/"+p.name, snapshot{version, now()})
}

// all returns all rows, sorted by name.
func (p *projection) all(ctx context.Context) (jsonObject, error) {
	var all jsonObject
	prefix := "row/" + p.name + "/"
	for e, err := range scan[rawJSON](ctx, p.storage, actor.ListOptions{Prefix: prefix}) {
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(e.Key, prefix)
		if _, changed := p.changed[name]; !changed {
			all = append(all, jsonMember{name, e.Value})
		}
	}
	for name, r := range p.changed {
		if r != nil {
			all = append(all, jsonMember{name, r})
		}
	}
	slices.SortFunc(all, func(a, b jsonMember) int { return cmp.Compare(a.name, b.name) })
	return all, nil
}
