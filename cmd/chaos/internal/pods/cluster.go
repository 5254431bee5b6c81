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

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/census"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
)

// Config names a release.
type Config struct {
	API       *kube.Client
	Name      string // of the StatefulSet, in the namespace of this pod
	TokenFile string // that of operators
	Image     string // of this program, to be put beside nodes; "" if it may not
}

// Ports of a node, as the chart has them.
const (
	clientsPort   = 8080
	operatorsPort = 8081
)

// Cluster is the pods of a release. One goroutine may break it while others ask for Doors and Census.
type Cluster struct {
	api       *kube.Client
	name      string
	image     string
	token     string
	service   string // by which nodes have names
	neighbour bool   // pods share one process namespace
	census    *census.Census
	turn      int   // whose it was last to be any node
	mesh      *mesh // nil until somebody has asked for it

	mu       sync.Mutex // guards the following field
	replicas int
}

// Open finds the release, and undoes what an earlier run has left; it tells of that.
func Open(ctx context.Context, cfg Config, tell io.Writer) (*Cluster, error) {
	token, err := os.ReadFile(cfg.TokenFile)
	if err != nil {
		return nil, fmt.Errorf("--admin-token-file: %w", err)
	}
	c := &Cluster{api: cfg.API, name: cfg.Name, image: cfg.Image, token: strings.TrimSpace(string(token))}
	c.census = census.New(c.operators)
	var set statefulSet
	if err := c.call(ctx, http.MethodGet, setKind, cfg.Name, nil, &set); err != nil {
		return nil, fmt.Errorf("--kubernetes %s: %w", cfg.Name, err)
	}
	c.replicas, c.service, c.neighbour = set.Spec.Replicas, set.Spec.ServiceName, set.Spec.Template.Spec.ShareProcessNamespace
	if c.replicas < 1 {
		return nil, fmt.Errorf("--kubernetes %s: the StatefulSet has no pods", cfg.Name)
	}
	return c, errors.Join(c.clearNetwork(ctx, tell), c.clearGrowth(ctx, tell))
}

// String implements fmt.Stringer: it says what is tested.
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

// node returns the name of a node, which is that of its pod.
func (c *Cluster) node(number int) string { return fmt.Sprintf("%s-%d", c.name, number) }

func (c *Cluster) nodes() (names []string) {
	for number := range c.size() {
		names = append(names, c.node(number))
	}
	return names
}

// at returns where a node serves: by name, since a pod that comes back has another address.
func (c *Cluster) at(node string, port int) string {
	return fmt.Sprintf("%s.%s:%d", node, c.service, port)
}

// Doors returns the doors of all nodes, also of those whose pods are not there now.
func (c *Cluster) Doors() (doors []workload.Door) {
	for _, name := range c.nodes() {
		doors = append(doors, workload.Door{Node: name, URL: "http://" + c.at(name, clientsPort)})
	}
	return doors
}

func (c *Cluster) operators() (clients []*adminclient.Client) {
	for _, name := range c.nodes() {
		clients = append(clients, adminclient.New(c.at(name, operatorsPort), c.token))
	}
	return clients
}

// Census returns whom to ask how the cluster is.
func (c *Cluster) Census() *census.Census { return c.census }

// Whole waits until every node is there, every shard has its owner, and all replicas are in place.
func (c *Cluster) Whole(ctx context.Context) error { return c.census.Whole(ctx, c.size()) }

// closePatience bounds what Close still does.
const closePatience = 5 * time.Minute

// Close undoes what is left.
func (c *Cluster) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closePatience)
	defer cancel()
	return errors.Join(c.clearNetwork(ctx, io.Discard), c.clearGrowth(ctx, io.Discard))
}
