package scaler

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

const (
	roundInterval = 2 * time.Second
	// adminTimeout exceeds the 10 s for which a node waits for the control leader.
	adminTimeout = 15 * time.Second
)

// Config configures a Scaler.
type Config struct {
	Name       string // of the StatefulSet and the HoldfastCluster, in the namespace of Kubernetes
	MaxNodes   int    // the service account has access to the pods and claims of this many nodes
	Kubernetes *kube.Client
	Admin      *adminclient.Client // may be load-balanced; needs the role operate
	Log        *slog.Logger
	Metrics    prometheus.Registerer
}

// release reads and changes the Kubernetes resources of a cluster. A change fails if the version or
// UID in its argument is out of date.
type release interface {
	resource(ctx context.Context) (resource, error)
	statefulSet(ctx context.Context) (statefulSet, error)
	pods(ctx context.Context, count int) (map[int]pod, error)
	claims(ctx context.Context) (map[int]claim, error)

	setTarget(ctx context.Context, r resource, replicas int) error
	setStatus(ctx context.Context, status resourceStatus) error
	setReplicas(ctx context.Context, set statefulSet, replicas int) error
	markClaim(ctx context.Context, n int, c claim, memberOf string) error
	deleteClaim(ctx context.Context, n int, c claim) error
	deletePod(ctx context.Context, n int, p pod) error
}

// adminAPI is implemented by [adminclient.Client].
type adminAPI interface {
	Call(ctx context.Context, method, path string, into any) error
}

// Scaler resizes one cluster. It keeps no state between rounds, so it may be killed at any time.
type Scaler struct {
	prefix   string // of the names of nodes
	maxNodes int
	release  release
	admin    adminAPI
	log      *slog.Logger
	settled  prometheus.Gauge
}

// New returns a Scaler and registers its metric.
func New(cfg Config) *Scaler {
	s := &Scaler{
		prefix: cfg.Name + "-", maxNodes: cfg.MaxNodes, release: kubeRelease{cfg.Kubernetes, cfg.Name}, admin: cfg.Admin, log: cfg.Log,
		settled: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "holdfast_scaler_settled", Help: "1 if the cluster has the requested number of nodes and no replica is moving.",
		}),
	}
	cfg.Metrics.MustRegister(s.settled)
	return s
}

// Run resizes the cluster until ctx ends. It returns an error only if the admin token or CA is not
// valid, so that a restart loads the current one.
func (s *Scaler) Run(ctx context.Context) error {
	var last string
	for {
		err := s.round(ctx)
		switch {
		case ctx.Err() != nil: // the round was interrupted, and the loop ends below
		case badCredentials(err):
			return err
		case err == nil:
			last = ""
		case err.Error() != last:
			last = err.Error()
			s.log.Warn("round failed; retrying", "error", err)
		}
		if !retry.Sleep(ctx, roundInterval) {
			return nil
		}
	}
}

func badCredentials(err error) bool {
	response, responded := errors.AsType[*adminclient.ResponseError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || responded && response.Status == http.StatusUnauthorized
}

// round reads the current state, takes the steps that are due, and reports the progress.
func (s *Scaler) round(ctx context.Context) error {
	now, err := s.readRelease(ctx)
	if err != nil {
		s.settled.Set(0)
		return err
	}
	if now.resource.replicas == 0 { // an autoscaler needs a size to start from
		return ignoreConflict(s.release.setTarget(ctx, now.resource, max(now.resource.initial, now.set.replicas, now.inUse())))
	}
	unreachable := s.readCluster(ctx, now)
	target := now.target(s.maxNodes)
	steps := now.plan(target)
	for _, step := range steps {
		if err = s.take(ctx, now, step); err != nil {
			break
		}
	}
	var reason, message string
	switch err = ignoreConflict(err); {
	case err != nil:
		reason, message = reasonFailed, err.Error()
	case unreachable != nil:
		reason, message = reasonUnreachable, "No node is ready, or the control group has no leader."
		if badCredentials(unreachable) || now.formed() { // no node is ready during an installation
			err = unreachable
		}
	default:
		if reason, message = now.progress(target); reason == reasonSettled && len(steps) > 0 {
			return nil // report it when the steps have taken effect
		}
	}
	return errors.Join(err, s.report(ctx, now, reason, message))
}

// ignoreConflict drops an error that means that a step was based on outdated information. The next
// round decides again.
func ignoreConflict(err error) error {
	if kube.HasStatus(err, http.StatusConflict) || adminclient.HasCode(err, "unknown_node") {
		return nil
	}
	return err
}

// readRelease reads the resources in an order that DESIGN.md explains.
func (s *Scaler) readRelease(ctx context.Context) (now *snapshot, err error) {
	now = new(snapshot)
	if now.resource, err = s.release.resource(ctx); err != nil {
		return nil, fmt.Errorf("read HoldfastCluster: %w", err)
	}
	if now.set, err = s.release.statefulSet(ctx); err != nil {
		return nil, fmt.Errorf("read StatefulSet: %w", err)
	}
	if now.pods, err = s.release.pods(ctx, now.set.replicas); err != nil {
		return nil, fmt.Errorf("read pods: %w", err)
	}
	if now.claims, err = s.release.claims(ctx); err != nil {
		return nil, fmt.Errorf("read volume claims: %w", err)
	}
	return now, nil
}

// readCluster sets now.view, unless it fails. An overview may be stale, so it only serves to find
// that there is nothing to do. Steps are based on the members that the control leader lists.
func (s *Scaler) readCluster(ctx context.Context, now *snapshot) error {
	var o cluster.Overview
	if err := s.call(ctx, http.MethodGet, "/cluster", &o); err != nil {
		return fmt.Errorf("read cluster overview: %w", err)
	}
	v := &view{
		cluster: clusterMark(o.ClusterID, o.Epoch), state: o.State,
		members: make(map[int]string), responded: make(map[int]bool), accepting: make(map[int]bool),
	}
	for _, node := range o.Nodes {
		if n, ok := Ordinal(string(node.Name), s.prefix); ok {
			v.members[n], v.responded[n] = node.State, node.Responded && !node.Emptied
			v.accepting[n] = v.responded[n] && !isTrue(node.StorageFull) && !isTrue(node.Draining)
		}
	}
	if now.view = v; len(now.plan(now.target(s.maxNodes))) == 0 {
		return nil
	}
	now.view = nil
	var m cluster.Membership
	if err := s.call(ctx, http.MethodGet, "/membership", &m); err != nil {
		return fmt.Errorf("read cluster membership: %w", err)
	}
	if other := clusterMark(m.ClusterID, m.Epoch); other != v.cluster {
		return fmt.Errorf("nodes of two clusters respond, %s and %s: stop those that should not run", v.cluster, other)
	}
	clear(v.members)
	for name, state := range m.Nodes {
		if n, ok := Ordinal(string(name), s.prefix); ok {
			v.members[n] = state
		}
	}
	now.view = v
	return nil
}

// clusterMark includes the epoch because a recovery drops nodes that were never decommissioned.
func clusterMark(id string, epoch uint32) string { return fmt.Sprintf("%s/%d", id, epoch) }

func isTrue(b *bool) bool { return b != nil && *b }

func (s *Scaler) call(ctx context.Context, method, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	return s.admin.Call(ctx, method, path, into)
}

func (s *Scaler) take(ctx context.Context, now *snapshot, step step) (err error) {
	node := placement.NodeID(s.prefix + strconv.Itoa(step.n))
	key, value := "node", string(node)
	switch step.op {
	case opMarkClaim:
		err = s.release.markClaim(ctx, step.n, now.claims[step.n], now.view.cluster)
	case opRecommission:
		err = s.call(ctx, http.MethodPost, "/nodes/"+string(node)+"/recommission", new(admin.DecommissionStatus))
	case opDecommission:
		err = s.call(ctx, http.MethodPost, "/nodes/"+string(node)+"/decommission", new(admin.DecommissionStatus))
	case opSetReplicas:
		key, value, err = "replicas", strconv.Itoa(step.n), s.release.setReplicas(ctx, now.set, step.n)
	case opDeleteClaim:
		err = s.release.deleteClaim(ctx, step.n, now.claims[step.n])
	case opDeletePod:
		err = s.release.deletePod(ctx, step.n, now.pods[step.n])
	}
	if err != nil {
		return fmt.Errorf("%s (%s=%s): %w", step.op, key, value, err)
	}
	s.log.Info("step done", "step", step.op, "subject", key+"="+value)
	return nil
}

// report updates the metric, and the resource's status if it has changed.
func (s *Scaler) report(ctx context.Context, now *snapshot, reason, message string) error {
	old := now.resource.status
	ready := condition{Type: "Ready", Status: "False", Reason: reason, Message: message, Generation: now.resource.generation}
	settled := 0.0
	if reason == reasonSettled {
		ready.Status, settled = "True", 1
	}
	s.settled.Set(settled)
	if ready.Since = old.Conditions[0].Since; ready.Status != old.Conditions[0].Status {
		ready.Since = time.Now().UTC().Format(time.RFC3339)
	}
	status := resourceStatus{
		Replicas: now.set.replicas, Selector: now.set.selector, Generation: ready.Generation, Conditions: [1]condition{ready},
	}
	if status == old {
		return nil
	}
	if err := s.release.setStatus(ctx, status); err != nil {
		return fmt.Errorf("update the status of the HoldfastCluster: %w", err)
	}
	s.log.Info("status changed", "target", now.resource.replicas, "pods", status.Replicas, "reason", reason, "message", message)
	return nil
}

// Ordinal returns the number that follows prefix in a pod's name. It rejects "03", "3x" and the like.
func Ordinal(name, prefix string) (int, bool) {
	text, ok := strings.CutPrefix(name, prefix)
	if !ok {
		return 0, false
	}
	number, err := strconv.Atoi(text)
	return number, err == nil && strconv.Itoa(number) == text && number >= 0
}
