package objects

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"
)

const maxActivities = 1000 // rows in activity_log

// userTotal is a row of user_summary, keyed by user ID.
type userTotal struct {
	UserID     rawJSON `json:"userId,omitempty"`
	Email      rawJSON `json:"email,omitempty"`
	CreatedAt  int64   `json:"createdAt"`
	OrderCount int64   `json:"orderCount"`
	TotalSpent float64 `json:"totalSpent"`
}

func userSummary(ctx context.Context, p *projection, f parsedEvent) (rowChanges, error) {
	switch f.kind {
	case "UserCreated":
		u := userTotal{UserID: f.data.get("userId"), Email: f.data.get("email"), CreatedAt: f.Timestamp}
		return rowChanges{f.user: encode(u)}, nil
	case "UserDeleted":
		return rowChanges{f.user: nil}, nil
	case "OrderCompleted":
		u, ok, err := row[userTotal](ctx, p, f.user)
		if err != nil || !ok {
			return nil, err
		}
		u.OrderCount++
		if u.TotalSpent += f.sum; math.IsInf(u.TotalSpent, 0) {
			return nil, errInvalid
		}
		return rowChanges{f.user: encode(u)}, nil
	}
	return nil, nil
}

// orderTotal is a row of order_totals, keyed by "daily/2006-01-02" or "monthly/2006-01" in UTC.
type orderTotal struct {
	Count int64   `json:"count"`
	Total float64 `json:"total"`
}

func orderTotals(ctx context.Context, p *projection, f parsedEvent) (rowChanges, error) {
	if f.kind != "OrderCompleted" {
		return nil, nil
	}
	changed := rowChanges{}
	for _, layout := range []string{"daily/2006-01-02", "monthly/2006-01"} {
		name := time.UnixMilli(f.Timestamp).UTC().Format(layout)
		t, _, err := row[orderTotal](ctx, p, name)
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

// activityEntry is a row of activity_log, keyed by event version.
type activityEntry struct {
	EventID   string  `json:"eventId"`
	Type      rawJSON `json:"type,omitempty"`
	Timestamp int64   `json:"timestamp"`
	Summary   string  `json:"summary"`
}

func activityLog(_ context.Context, _ *projection, f parsedEvent) (rowChanges, error) {
	name := func(version int64) string { return fmt.Sprintf("%016d", version) }
	changed := rowChanges{name(f.Version): encode(activityEntry{f.ID, f.Type, f.Timestamp, f.summary()})}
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
