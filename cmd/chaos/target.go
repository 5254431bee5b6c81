package chaos

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/external"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/local"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/monitor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/netfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/pods"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
)

// targetCluster is a cluster under test. One goroutine injects faults, while others may call Endpoints and
// Monitor. Implementations also have a String method for the report.
type targetCluster interface {
	// Endpoints returns the public listeners of all nodes, including those that are down.
	Endpoints() []workload.Endpoint
	// Monitor returns the cluster's monitor, or nil if no admin address is known.
	Monitor() *monitor.Monitor
	// WaitHealthy waits until every node is up and every shard has an owner and all its replicas.
	WaitHealthy(ctx context.Context) error
	// Supports returns an error if this kind of fault cannot be injected.
	Supports(ctx context.Context, kind plan.Kind) error
	// Inject starts a fault and returns the affected nodes. owner names the node to hit if the fault targets
	// plan.Owner; it is "" if no owner is known. The caller must call a non-nil undo even after an error.
	Inject(ctx context.Context, f plan.Fault, owner string) (affected []string, undo plan.Undo, err error)
	// Close undoes any remaining faults.
	Close() error
}

// openTarget starts a local cluster in dir, or connects to an existing cluster. On an existing
// cluster, it undoes any faults left by an earlier run.
func openTarget(ctx context.Context, o *options, dir string, progress io.Writer) (targetCluster, error) {
	switch {
	case o.cluster.external.commands != "":
		return external.Open(ctx, o.cluster.external.commands, progress)
	case o.cluster.external.release != "":
		api, err := kube.Open(kube.ServiceAccountDir, os.LookupEnv)
		if err != nil {
			return nil, fmt.Errorf("--kubernetes: %w", err)
		}
		running := o.cluster.external
		return pods.Open(ctx, pods.Config{API: api, Name: running.release, TokenFile: running.tokenFile, Image: running.image}, progress)
	}
	return startLocal(o, dir)
}

// nodeProgram returns the command that runs a node, without flags.
func nodeProgram(o *options) []string {
	if o.cluster.binary != "" {
		return []string{o.cluster.binary}
	}
	self, err := os.Executable()
	if err != nil {
		self = os.Args[0]
	}
	return []string{self, nodeCommand}
}

func startLocal(o *options, dir string) (*local.Cluster, error) {
	cfg := local.Config{
		Command: nodeProgram(o), Flags: o.cluster.flags, Env: o.cluster.env, Nodes: o.cluster.nodes, Shards: o.cluster.shards, Dir: dir,
		Instrumented: o.cluster.binary == "" && o.cluster.upgradeTo == "", Auth: o.cluster.auth,
	}
	if o.cluster.upgradeTo != "" {
		cfg.Upgrade = []string{o.cluster.upgradeTo}
	}
	if o.cluster.restoreNodes > 0 {
		flags, err := local.BackupFlags(dir)
		if err != nil {
			return nil, err
		}
		cfg.Flags = append(flags, cfg.Flags...)
	}
	if netfault.Isolated() {
		cfg.Network = netfault.NewNetwork()
	}
	return local.Start(cfg)
}

func (r *runner) saveMetrics(ctx context.Context, label string) {
	if started, ok := r.target.(*local.Cluster); ok {
		started.SaveMetrics(ctx, label)
	}
}
