package pods

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/monitor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
)

// Config identifies a Helm release.
type Config struct {
	API       *kube.Client
	Name      string // name of the StatefulSet, in this pod's namespace
	TokenFile string // path of the admin token
	Image     string // image of this program; empty disables process faults
}

// Ports used by the chart.
const (
	httpPort  = 8080
	adminPort = 8081
)

// Cluster is a Helm release. One goroutine may inject faults while others call Endpoints and
// Monitor.
type Cluster struct {
	api        *kube.Client
	name       string
	image      string
	token      string
	service    string // headless service of the StatefulSet
	sharedPIDs bool   // the pods set shareProcessNamespace
	monitor    *monitor.Monitor
	turn       int        // rotates the victims
	mesh       *meshProbe // nil until first needed

	mu       sync.Mutex // guards the following field
	replicas int
}

// Open finds the release, and undoes and reports any faults that an earlier run left.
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

// node returns the name of a node and its pod.
func (c *Cluster) node(number int) string { return fmt.Sprintf("%s-%d", c.name, number) }

func (c *Cluster) nodes() (names []string) {
	for number := range c.size() {
		names = append(names, c.node(number))
	}
	return names
}

// hostPort returns a node's address by DNS name, because a replaced pod has a new IP.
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
