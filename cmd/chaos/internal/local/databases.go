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

// applyDelay is how long replicas may differ after the last write.
const applyDelay = 10 * time.Second

// databaseReplicas maps an object ID to the check results of its database's replicas.
type databaseReplicas map[string][]inspect.CheckResult

// CheckDatabases has each node check its SQL databases, and compares the replicas. No client may write meanwhile.
func (c *Cluster) CheckDatabases(ctx context.Context) ([]workload.Anomaly, error) {
	first, err := c.checkReplicas(ctx)
	if err != nil || len(first.anomalies(first)) == 0 {
		return nil, err
	}
	loadclient.Pause(ctx, applyDelay)
	second, err := c.checkReplicas(ctx)
	return second.anomalies(first), err
}

func (c *Cluster) checkReplicas(ctx context.Context) (databaseReplicas, error) {
	all := make(databaseReplicas)
	for _, node := range c.adminClients() {
		if err := node.CheckDatabases(ctx, func(db inspect.CheckResult) { all[db.ID] = append(all[db.ID], db) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// anomalies returns the databases that are corrupt, or whose replicas differ and are unchanged
// since the earlier check. A database that is still being written, for example by an alarm, cannot
// be compared.
func (c databaseReplicas) anomalies(earlier databaseReplicas) (found []workload.Anomaly) {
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
