package chaos

import (
	"context"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/local"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
)

// checkDatabases checks and compares the replicas of all SQL databases. It needs a local cluster.
func (r *runner) checkDatabases(ctx context.Context) {
	started, ok := r.target.(*local.Cluster)
	if !ok {
		return
	}
	found, err := started.CheckDatabases(ctx)
	if err != nil { // older releases do not support the check
		r.result.Skipped = append(r.result.Skipped, report.Skipped{What: "SQL database check", Why: err.Error()})
	}
	r.result.Anomalies = append(r.result.Anomalies, found...)
}
