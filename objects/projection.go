package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// projection is a view derived from the events. It consists of named rows of JSON. Storage holds
// the rows as of the last snapshot, and memory holds the rows changed since. An activation replays
// the events that followed the snapshot. Snapshots are taken automatically to keep that replay
// short.
//
// Storage: "row/<projection>/<row>" holds a row. "snapshot/<projection>" holds the version of the
// last event that the snapshot includes.
type projection struct {
	// These fields are immutable. The reducer computes an event's row changes but does not apply
	// them.
	name    string
	storage actor.Storage
	reducer func(ctx context.Context, p *projection, f parsedEvent) (projectionRowChanges, error)
	render  func(all jsonObject) any // builds the response from the rows, sorted by name

	// Changes since the last snapshot.
	changed projectionRowChanges
	events  int
	bytes   int
}

// projectionRowChanges maps row names to new values. A nil value deletes the row.
type projectionRowChanges map[string]rawJSON

type projectionSnapshot struct {
	Version   int64 `json:"version"`
	CreatedAt int64 `json:"createdAt"`
}

const (
	eventsPerSnapshot = 100
	bytesPerSnapshot  = 1 << 20
)

func loadProjections(ctx context.Context, storage actor.Storage) ([]*projection, error) {
	projections := []*projection{
		{name: "user_summary", reducer: userSummary, render: func(all jsonObject) any { return all }},
		{name: "order_totals", reducer: orderTotals, render: renderTotals},
		{name: "activity_log", reducer: activityLog, render: renderActivities},
	}
	for _, p := range projections {
		p.storage, p.changed = storage, projectionRowChanges{}
		last, _, err := actor.Get[projectionSnapshot](ctx, storage, "snapshot/"+p.name)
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
func (p *projection) apply(change projectionRowChanges) {
	maps.Copy(p.changed, change)
	p.events++
	for _, r := range change {
		p.bytes += len(r)
	}
}

func (p *projection) snapshotDue() bool {
	return p.events >= eventsPerSnapshot || p.bytes >= bytesPerSnapshot
}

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
	p.changed, p.events, p.bytes = projectionRowChanges{}, 0, 0
	return actor.Put(ctx, p.storage, "snapshot/"+p.name, projectionSnapshot{version, now()})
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

// parsedEvent is an event with the fields that the projections use.
type parsedEvent struct {
	event

	kind string     // the event's type, "undefined" if it has none
	user string     // data.userId as text, for UserCreated, OrderCompleted and UserDeleted
	data jsonObject // the parsed event data; set for the same event types as user
	sum  float64    // data.total, for OrderCompleted
}

// maxUserBytes limits data.userId, which becomes part of a storage key.
const maxUserBytes = 1024

// parseEvent returns errInvalid for an event that a projection could not process.
func parseEvent(e event) (parsedEvent, error) {
	f := parsedEvent{event: e, kind: "undefined"}
	var ok bool
	if e.Type != nil {
		if f.kind, ok = textOf(e.Type); !ok {
			return f, errInvalid
		}
	}
	switch f.kind {
	default:
		return f, nil
	case "UserCreated", "OrderCompleted", "UserDeleted":
	}
	if len(e.Data) == 0 || e.Data[0] != '{' {
		return f, errInvalid
	}
	var err error
	if f.data, err = parseObject(e.Data); err != nil {
		return f, errInvalid
	}
	if f.user, ok = scalarString(f.data.get("userId")); !ok || len(f.user) > maxUserBytes {
		return f, errInvalid
	}
	switch f.kind {
	case "UserCreated":
		_, ok = scalarString(f.data.get("email"))
	case "OrderCompleted":
		f.sum, ok = f.data.number("total")
	}
	if !ok {
		return f, errInvalid
	}
	return f, nil
}

func (f parsedEvent) summary() string {
	switch f.kind {
	case "UserCreated":
		email, _ := scalarString(f.data.get("email"))
		return "User " + email + " created"
	case "OrderCompleted":
		return "Order completed for $" + string(encode(f.sum))
	case "UserDeleted":
		return "User " + f.user + " deleted"
	}
	return f.kind + " event occurred"
}

// scalarString converts a value to text like JavaScript's String. It returns false for objects and
// arrays.
func scalarString(v rawJSON) (string, bool) {
	if v == nil {
		return "undefined", true
	}
	if n, ok := numberOf(v); ok {
		return string(encode(n)), true
	}
	switch v[0] {
	case '"':
		return textOf(v)
	case 'n', 't', 'f':
		return string(v), true
	}
	return "", false
}

const maxActivities = 1000 // rows in activity_log

// userSummaryRow is a row of user_summary, keyed by user ID.
type userSummaryRow struct {
	UserID     rawJSON `json:"userId,omitempty"`
	Email      rawJSON `json:"email,omitempty"`
	CreatedAt  int64   `json:"createdAt"`
	OrderCount int64   `json:"orderCount"`
	TotalSpent float64 `json:"totalSpent"`
}

func userSummary(ctx context.Context, p *projection, f parsedEvent) (projectionRowChanges, error) {
	switch f.kind {
	case "UserCreated":
		u := userSummaryRow{UserID: f.data.get("userId"), Email: f.data.get("email"), CreatedAt: f.Timestamp}
		return projectionRowChanges{f.user: encode(u)}, nil
	case "UserDeleted":
		return projectionRowChanges{f.user: nil}, nil
	case "OrderCompleted":
		u, ok, err := row[userSummaryRow](ctx, p, f.user)
		if err != nil || !ok {
			return nil, err
		}
		u.OrderCount++
		if u.TotalSpent += f.sum; math.IsInf(u.TotalSpent, 0) {
			return nil, errInvalid
		}
		return projectionRowChanges{f.user: encode(u)}, nil
	}
	return nil, nil
}

// orderTotalsRow is a row of order_totals, keyed by "daily/2006-01-02" or "monthly/2006-01" in UTC.
type orderTotalsRow struct {
	Count int64   `json:"count"`
	Total float64 `json:"total"`
}

func orderTotals(ctx context.Context, p *projection, f parsedEvent) (projectionRowChanges, error) {
	if f.kind != "OrderCompleted" {
		return nil, nil
	}
	changed := projectionRowChanges{}
	for _, layout := range []string{"daily/2006-01-02", "monthly/2006-01"} {
		name := time.UnixMilli(f.Timestamp).UTC().Format(layout)
		t, _, err := row[orderTotalsRow](ctx, p, name)
		if err != nil {
			return nil, err
		}
		t.Count++
		if t.Total += f.sum; math.IsInf(t.Total, 0) {
			return nil, errInvalid
		}
		changed[name] = encode(t)
	}
	return changed, nil
}

func renderTotals(all jsonObject) any {
	totals := struct {
		Daily   jsonObject `json:"daily"`
		Monthly jsonObject `json:"monthly"`
	}{}
	for _, m := range all {
		if day, ok := strings.CutPrefix(m.name, "daily/"); ok {
			totals.Daily = append(totals.Daily, jsonMember{day, m.value})
		} else if month, ok := strings.CutPrefix(m.name, "monthly/"); ok {
			totals.Monthly = append(totals.Monthly, jsonMember{month, m.value})
		}
	}
	return totals
}

// activityLogRow is a row of activity_log, keyed by event version.
type activityLogRow struct {
	EventID   string  `json:"eventId"`
	Type      rawJSON `json:"type,omitempty"`
	Timestamp int64   `json:"timestamp"`
	Summary   string  `json:"summary"`
}

func activityLog(_ context.Context, _ *projection, f parsedEvent) (projectionRowChanges, error) {
	name := func(version int64) string { return fmt.Sprintf("%016d", version) }
	changed := projectionRowChanges{name(f.Version): encode(activityLogRow{f.ID, f.Type, f.Timestamp, f.summary()})}
	if f.Version > maxActivities {
		changed[name(f.Version-maxActivities)] = nil
	}
	return changed, nil
}

func renderActivities(all jsonObject) any {
	activities := struct {
		Activities []rawJSON `json:"activities"`
	}{[]rawJSON{}}
	for _, m := range all {
		activities.Activities = append(activities.Activities, m.value)
	}
	return activities
}
