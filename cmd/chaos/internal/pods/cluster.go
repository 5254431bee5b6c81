package pods

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/monitor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
)

// Config identifies a Helm release.
type Config struct {
	API       *kube.Client
	Name      string // name of the StatefulSet, in this pod's namespace
	TokenFile string // path of the admin token
	Image     string // container image of this program; if empty, process faults are disabled
}

// Ports used by the chart.
const (
	httpPort  = 8080
	adminPort = 8081
)

// Cluster is a cluster installed by the Helm chart. One goroutine may inject faults while others
// call Endpoints and Monitor.
type Cluster struct {
	api        *kube.Client
	name       string
	image      string
	token      string
	service    string // headless service of the StatefulSet
	sharedPIDs bool   // the pods set shareProcessNamespace
	monitor    *monitor.Monitor
	turn       int             // incremented for each fault, so that successive faults hit different nodes
	mesh       *chaosMeshProbe // cached result of mayImpairNetwork; nil before its first call

	mu       sync.Mutex // guards the following field
	replicas int
}

// Open finds the Helm release. If an earlier run left faults active, Open undoes and reports them.
func Open(ctx context.Context, cfg Config, progress io.Writer) (*Cluster, error) {
	token, err := os.ReadFile(cfg.TokenFile)
	if err != nil {
		return nil, fmt.Errorf("--admin-token-file: %w", err)
	}
	c := &Cluster{api: cfg.API, name: cfg.Name, image: cfg.Image, token: strings.TrimSpace(string(token))}
	c.monitor = monitor.New(c.adminClients)
	var set statefulSet
	if err := c.call(ctx, http.MethodGet, setKind, cfg.Name, nil, &set); err != nil {
		return nil, fmt.Errorf("--kubernetes %s: %w", cfg.Name, err)
	}
	c.replicas, c.service, c.sharedPIDs = set.Spec.Replicas, set.Spec.ServiceName, set.Spec.Template.Spec.ShareProcessNamespace
	if c.replicas < 1 {
		return nil, fmt.Errorf("--kubernetes %s: the StatefulSet has no pods", cfg.Name)
	}
	return c, errors.Join(c.clearNetwork(ctx, progress), c.clearGrowth(ctx, progress))
}

// String describes the cluster for the report.
func (c *Cluster) String() string {
	return fmt.Sprintf("%d pods of %s in namespace %s", c.size(), c.name, c.api.Namespace)
}

func (c *Cluster) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replicas
}

func (c *Cluster) resize(replicas int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replicas = replicas
}

// node returns the name of a node, which is also the name of its pod.
func (c *Cluster) node(number int) string { return fmt.Sprintf("%s-%d", c.name, number) }

func (c *Cluster) nodes() (names []string) {
	for number := range c.size() {
		names = append(names, c.node(number))
	}
	return names
}

// hostPort returns a node's address. It uses the DNS name, because a replaced pod gets a new IP.
func (c *Cluster) hostPort(node string, port int) string {
	return fmt.Sprintf("%s.%s:%d", node, c.service, port)
}

// Endpoints returns the public listeners of all nodes, including those that are down.
func (c *Cluster) Endpoints() (endpoints []workload.Endpoint) {
	for _, name := range c.nodes() {
		endpoints = append(endpoints, workload.Endpoint{Node: name, URL: "http://" + c.hostPort(name, httpPort)})
	}
	return endpoints
}

func (c *Cluster) adminClients() (clients []*adminclient.Client) {
	for _, name := range c.nodes() {
		clients = append(clients, adminclient.New(c.hostPort(name, adminPort), c.token))
	}
	return clients
}

// Monitor returns the cluster's monitor.
func (c *Cluster) Monitor() *monitor.Monitor { return c.monitor }

// WaitHealthy waits until every node is up and every shard has an owner and all its replicas.
func (c *Cluster) WaitHealthy(ctx context.Context) error { return c.monitor.WaitHealthy(ctx, c.size()) }

const closeTimeout = 5 * time.Minute

// Close undoes any remaining faults.
func (c *Cluster) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	return errors.Join(c.clearNetwork(ctx, io.Discard), c.clearGrowth(ctx, io.Discard))
}

// grownKey is the ConfigMap key that records the ordinal of a temporarily added node, so that the
// next run can remove the node after a crash.
const grownKey = "grown"

func (c *Cluster) configMap() string { return c.name + "-chaos" }

func mayGrow(ctx context.Context, c *Cluster) error {
	return c.may(ctx,
		permission{verb: "patch", group: "holdfast.dev", resource: "holdfastclusters", subresource: "scale", name: c.name},
		permission{verb: "patch", resource: "configmaps", name: c.configMap()},
	)
}

// recordGrown sets grownKey, or deletes it if grown is nil.
func (c *Cluster) recordGrown(ctx context.Context, grown any) error {
	return c.call(ctx, http.MethodPatch, mapKind, c.configMap(), map[string]any{"data": map[string]any{grownKey: grown}}, nil)
}

// scale sets the target of the chart's scaler.
func (c *Cluster) scale(ctx context.Context, replicas int) error {
	return c.call(ctx, http.MethodPatch, sizeKind, c.name+"/scale", kube.MergePatch{"spec": map[string]int{"replicas": replicas}}, nil)
}

// grow adds a node. The returned Undo removes that node.
func grow(ctx context.Context, c *Cluster, _ plan.Fault, _ []string) (plan.Undo, error) {
	number := c.size()
	if err := c.recordGrown(ctx, strconv.Itoa(number)); err != nil {
		return nil, err
	}
	undo := func(ctx context.Context) error { return c.shrink(ctx, number) }
	if err := c.scale(ctx, number+1); err != nil {
		return undo, err
	}
	c.resize(number + 1)
	return undo, c.settle(ctx)
}

// shrink waits while the scaler removes the node with the highest ordinal.
func (c *Cluster) shrink(ctx context.Context, number int) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	if err := c.scale(ctx, number); err != nil {
		return err
	}
	if err := c.awaitDeleted(ctx, podKind, c.node(number)); err != nil {
		return err // leave grownKey set, so that the next run finishes the cleanup
	}
	c.resize(number)
	return c.recordGrown(ctx, nil)
}

// clearGrowth removes a node that an earlier fault added.
func (c *Cluster) clearGrowth(ctx context.Context, progress io.Writer) error {
	if c.may(ctx, permission{verb: "get", resource: "configmaps", name: c.configMap()}) != nil {
		return nil //nolint:nilerr // then no run can have grown the cluster
	}
	var notes struct{ Data map[string]string }
	err := c.call(ctx, http.MethodGet, mapKind, c.configMap(), nil, &notes)
	if err != nil || notes.Data[grownKey] == "" {
		return err
	}
	number, err := strconv.Atoi(notes.Data[grownKey])
	if err != nil {
		return fmt.Errorf("ConfigMap %s, %s: %w", c.configMap(), grownKey, err)
	}
	if c.size() != number+1 && c.size() != number { // someone else has resized the StatefulSet since the fault
		return c.recordGrown(ctx, nil)
	}
	fmt.Fprintf(progress, "removing %s, left by an earlier run\n", c.node(number)) //nolint:errcheck // progress output is best effort
	return c.shrink(ctx, number)
}
