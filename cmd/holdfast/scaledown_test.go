package main

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster"
)

// Five processes scale down to three through a round-robin proxy that, like a Kubernetes service,
// also routes to the leaving nodes.
func TestScaleDownCommand(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, 5, "--shards", "8")
	turn := make(chan int, 1)
	turn <- 0
	service := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		i := <-turn
		turn <- i + 1
		node, err := url.Parse(c.nodes[i%len(c.nodes)].adminURL)
		if err != nil {
			t.Error(err)
		}
		r.SetURL(node)
	}})
	defer service.Close()
	environment := map[string]string{"HOLDFAST_ADMIN": service.URL}
	await(t, "a healthy cluster", func() error { return checkStatus(t, environment, 0, cluster.ConditionOK) })
	client := newClient(t, nil)
	post(t, client, c.url(4)+"/objects/Counter/a/increment")

	code, stdout, stderr := command(t, environment, "scale-down", "--prefix", "node-", "--replicas", "2")
	if code != exitFailure || !strings.Contains(stderr, "1 of 5 nodes would be left") {
		t.Errorf("scale-down to one = %d, %q, %q, want it refused", code, stdout, stderr)
	}
	code, stdout, stderr = command(t, environment, "scale-down", "--prefix", "node-", "--replicas", "4")
	if code != 0 || !strings.Contains(stdout, "node-5, node-4: left the cluster") {
		t.Fatalf("scale-down = %d, %q, %q", code, stdout, stderr)
	}
	if code, stdout, stderr := command(t, environment, "scale-down", "--prefix", "node-", "--replicas",
		"4"); code != 0 || !strings.Contains(stdout, "nothing to do") {
		t.Errorf("scale-down once more = %d, %q, %q", code, stdout, stderr)
	}
	for _, i := range []int{3, 4} {
		if code := c.nodes[i].stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of node-%d = %d\n%s", i+1, code, c.nodes[i].stderr)
		}
	}
	if got := post(t, client, c.url(0)+"/objects/Counter/a/increment"); got != `{"value":2}` {
		t.Errorf("increment after the scale-down = %s, want 2", got)
	}
}
