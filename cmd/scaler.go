package cmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/cmd/internal/scaler"
)

const scalerMetricsTimeout = 10 * time.Second

func newScalerCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scaler",
		Short: "Keep a StatefulSet at the size that its HoldfastCluster requests",
		Long: `Resize a StatefulSet whenever the HoldfastCluster resource of the same name changes. The Helm
chart runs this command in a pod, so that kubectl scale and autoscalers can target that resource.

A pod and its volume are removed only after the node has been decommissioned and has left. No
decommission starts during a rollout, while a shard is unhealthy, or if fewer than three nodes
would remain. The command keeps no state and may be killed at any time.`,
		Example: `  holdfast scaler --name holdfast --admin holdfast-admin:8081 --admin-token-file admin.token
  kubectl scale holdfastcluster holdfast --replicas 6`,
		Args: command.NoArgs,
	}
	flags := cmd.Flags()
	name := flags.String("name", "", "name of the StatefulSet and the HoldfastCluster, in the pod's namespace")
	maxNodes := flags.Int("max-nodes", 64, "largest allowed size of the cluster")
	metrics := flags.String("metrics", "127.0.0.1:8081", "listen address for /metrics")
	directory := flags.String("service-account", kube.ServiceAccountDir, "directory with the service account's token, ca.crt and namespace")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		errs := []error{command.CheckRange("max-nodes", *maxNodes, 1, maxReplicas), command.CheckAddress("metrics", *metrics)}
		if !nodeNamePattern.MatchString(*name) {
			errs = append(errs, fmt.Errorf("--name is %q: want the name of a StatefulSet", *name))
		}
		if err := errors.Join(errs...); err != nil {
			return command.Usage(err)
		}
		return nil
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		api, err := kube.Open(*directory, s.LookupEnv)
		if err != nil {
			return err
		}
		defer api.HTTP.CloseIdleConnections()
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", *metrics)
		if err != nil {
			return fmt.Errorf("--metrics: %w", err)
		}
		var handler slog.Handler = slog.NewTextHandler(s.Stderr, nil)
		if node.JSON {
			handler = slog.NewJSONHandler(s.Stderr, nil)
		}
		registry := prometheus.NewRegistry()
		return runScaler(ctx, listener, registry, scaler.New(scaler.Config{
			Name: *name, MaxNodes: *maxNodes, Kubernetes: api, Admin: node.Client, Log: slog.New(handler), Metrics: registry,
		}))
	})
}

// runScaler runs s and serves its metrics. It closes the listener.
func runScaler(ctx context.Context, listener net.Listener, metrics prometheus.Gatherer, s *scaler.Scaler) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: mux, ReadTimeout: scalerMetricsTimeout, WriteTimeout: scalerMetricsTimeout}
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = server.Serve(listener) }) // Kubernetes' liveness probe detects a failure
	return errors.Join(s.Run(ctx), server.Close())
}
