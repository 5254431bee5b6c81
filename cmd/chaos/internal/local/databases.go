package local

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

// applyPatience is how long replicas may differ after the last write.
const applyPatience = 10 * time.Second

// copies are the replicas of each SQL database, by the ID of its object.
type copies map[string][]inspect.Checked

// CheckDatabases has each node check its SQL databases, and compares the replicas. No client may write meanwhile.
func (c *Cluster) CheckDatabases(ctx context.Context) ([]workload.Anomaly, error) {
	first, err := c.copies(ctx)
	if err != nil || len(first.anomalies(first)) == 0 {
		return nil, err
	}
	loadclient.Pause(ctx, applyPatience)
	second, err := c.copies(ctx)
	return second.anomalies(first), err
}

func (c *Cluster) copies(ctx context.Context) (copies, error) {
	all := make(copies)
	for _, node := range c.operators() {
		if err := node.CheckDatabases(ctx, func(db inspect.Checked) { all[db.ID] = append(all[db.ID], db) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// anomalies returns the databases that are damaged, or whose replicas differ as they did earlier. One that has
// changed since, as by an alarm, cannot be compared.
func (c copies) anomalies(earlier copies) (found []workload.Anomaly) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		first := c[id][0]
		for _, replica := range c[id] {
			text := replica.Problem
			if text == "" && replica.SHA256 != first.SHA256 && slices.Equal(c[id], earlier[id]) {
				text = fmt.Sprintf("checksum %s, and another has %s", replica.SHA256, first.SHA256)
			}
			if text != "" {
				found = append(found, workload.Anomaly{Object: first.Class + "/" + first.Name, Text: "a replica of its SQL database: " + text})
			}
		}
	}
	return found
}
