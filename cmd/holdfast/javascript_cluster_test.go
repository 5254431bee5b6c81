package main

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/project"
	"github.com/holdfast-dev/holdfast/objects/suite"
)

var deployed = flag.Bool("deployed", false, "run the suite on the TypeScript classes, deployed to a cluster for each case")

// jsCluster is a simulated three-node cluster that accepts JavaScript deployments.
type jsCluster struct {
	*clustersim.Cluster

	t        *testing.T
	attached map[string]cmd.RunningExtension
}

// withJSCluster runs a parallel test on a new jsCluster.
func withJSCluster(t *testing.T, test func(c *jsCluster)) {
	t.Helper()
	t.Parallel()
	runJSCluster(t, 0, test)
}

// runJSCluster is like withJSCluster, but does not mark the test as parallel. heartbeat is the Raft
// heartbeat timeout, or 0 for the default.
func runJSCluster(t *testing.T, heartbeat time.Duration, test func(c *jsCluster)) {
	t.Helper()
	clustersim.Bubble(t, func(t *testing.T) {
		c := &jsCluster{t: t, attached: make(map[string]cmd.RunningExtension)}
		c.Cluster = clustersim.New(t, 0, func(node string, config *holdfast.Config) {
			config.Log, config.Limits.IdleTimeout = slog.New(slog.DiscardHandler), time.Minute
			config.Classes = map[string]actor.Class{}
			attachment, err := javascript.Extend(cmd.Program{}, cmd.IOStreams{}).Configure(config)
			c.check(err)
			t.Cleanup(attachment.Close)
			c.attached[node] = attachment
		})
		c.Network.Default = clustersim.LinkConfig{} // no latency, because some test cases compare timestamps
		c.Heartbeat = heartbeat
		defer c.Close()
		c.check(c.Form("a", "b", "c"))
		for _, node := range c.Up() {
			c.attach(node)
		}
		test(c)
	})
}

func (c *jsCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *jsCluster) attach(node string) {
	c.check(c.attached[node].Attach(c.t.Context(), c.Node(node).Running()))
}

// restart starts a node that was killed.
func (c *jsCluster) restart(node *clustersim.Node) {
	node.Start()
	c.attach(node.Name())
	c.check(c.Eventually("the cluster settles", time.Minute, func() error { return c.Settled("a", "b", "c") }))
}

func (c *jsCluster) request(method, url string, body []byte) (string, error) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, url, bytes.NewReader(body))
	c.check(err)
	resp, err := c.Client().Do(r)
	c.check(err)
	defer resp.Body.Close()
	result, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, result)
	}
	return string(result), err
}

// deploy performs the steps of 'holdfast deploy'. The argument "after" is the number of earlier
// deployments.
func (c *jsCluster) deploy(b *bundle.Bundle, after int) error {
	version, err := b.Hash()
	c.check(err)
	packed, err := b.Pack()
	c.check(err)
	adminURL := c.Node("a").AdminURL() + "/api/v1"
	_, err = c.request("PUT", adminURL+"/bundles/"+version+"/0?of=1", packed)
	for _, step := range []string{"version", "trial", "deploy"} {
		if err == nil {
			_, err = c.request("POST", fmt.Sprintf("%s/projects/%s/%s?version=%s&after=%d", adminURL, b.Script, step, version, after), nil)
			time.Sleep(2 * time.Second)
		}
	}
	return err
}

func example(t *testing.T, name string) *bundle.Bundle {
	t.Helper()
	return buildProject(t, "../../deploy/examples/"+name)
}

func buildProject(t *testing.T, dir string) *bundle.Bundle {
	t.Helper()
	p, err := project.Read(dir, project.Options{})
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return built.Bundle
}

// The example's counter keeps its value when its owner is killed.
func TestJavaScriptCounterSurvivesFailover(t *testing.T) {
	b := example(t, "typescript")
	withJSCluster(t, func(c *jsCluster) {
		c.check(c.deploy(b, 0))
		for _, node := range c.Up() {
			_, err := c.request("POST", c.Node(node).URL()+"/api/objects/Counter/x/increment", nil)
			c.check(err)
		}
		c.Owner(b.Script+"/Counter", "x").Kill()
		if got, err := c.request("GET", c.Node(c.Up()[0]).URL()+"/api/objects/Counter/x/get", nil); got != `{"value":3}` {
			c.t.Errorf("after the death of its owner the counter has %s, %v, want 3", got, err)
		}
	})
}

// The conformance suite passes on three nodes, with requests going through the project's Worker.
// When a test case asks for a restart, each node is killed in turn.
func TestJavaScriptSuiteOnCluster(t *testing.T) {
	if !*deployed {
		t.Skip("make suite-js runs it")
	}
	b := suiteBundle(t)
	for _, test := range suite.Cases() {
		t.Run(test.Name, func(t *testing.T) {
			skipUpstreamFailure(t, test.Name)
			t.Parallel()
			if skipped := runDeployed(t, b, test, 0, nil); skipped {
				// This test case waits for hours of virtual time. Simulating that with normal heartbeats would be too slow.
				runDeployed(t, b, test, 10*time.Minute, time.Sleep)
			}
		})
	}
}

// runDeployed runs a case on a new cluster and reports whether it was skipped.
func runDeployed(t *testing.T, b *bundle.Bundle, test suite.Case, heartbeat time.Duration, elapse func(time.Duration)) (skipped bool) {
	t.Helper()
	t.Run(fmt.Sprint("elapse=", elapse != nil), func(t *testing.T) {
		runJSCluster(t, heartbeat, func(c *jsCluster) {
			defer func() { skipped = c.t.Skipped() }()
			c.check(c.deploy(b, 0))
			for _, name := range c.Names() { // with a long heartbeat timeout, followers learn of the deployment late
				c.check(c.Eventually("the deployment on "+name, c.Timeout(), func() error {
					_, err := c.request("GET", c.Node(name).URL()+"/api/objects/Counter/deployed/get", nil)
					return err
				}))
			}
			var turn atomic.Int64
			test.Run(c.t, suite.Target{
				URL:    func() string { return c.Node(c.Names()[turn.Add(1)%3]).URL() + "/api" },
				Dial:   c.Dial,
				Elapse: elapse,
				Restart: func() {
					for _, name := range c.Names() {
						c.Node(name).Kill()
						c.restart(c.Node(name))
					}
					time.Sleep(5 * time.Second) // owners close a node's old sockets once they learn of its restart
				},
			})
		})
	})
	return skipped
}

// All clients of the chat example receive every message once and in the same order, despite an owner
// crash, a deployment and a partition.
func TestJavaScriptChatUnderFaults(t *testing.T) {
	chat := example(t, "chat")
	withJSCluster(t, func(c *jsCluster) {
		c.check(c.deploy(chat, 0))
		room := "r"
		for c.Owner("chat/Room", room).Name() == "a" { // node "a" is the clients' gateway and must stay up
			room += "r"
		}
		const members, each = 3, 60
		var talking sync.WaitGroup
		defer talking.Wait()
		received := make([][]string, members)
		for member := range members {
			socket, resp, err := (&websocket.Dialer{NetDialContext: c.Dial}).Dial(fmt.Sprintf("ws://a:80/rooms/%s?name=%d", room, member), nil)
			c.check(err)
			defer resp.Body.Close()
			defer socket.Close()
			talking.Go(func() { received[member] = readChat(c.t, socket, members*each) })
			talking.Go(func() {
				for i := 0; i < each && socket.WriteMessage(websocket.TextMessage, fmt.Append(nil, i)) == nil; i++ {
					time.Sleep(500 * time.Millisecond)
				}
			})
		}
		time.Sleep(time.Second)
		owner := c.Owner("chat/Room", room)
		owner.Kill()
		time.Sleep(2 * time.Second)
		c.restart(owner)
		chat.CPUMillis = 20_000 // changes the bundle's hash
		c.check(c.deploy(chat, 1))
		c.Partition(owner.Name())
		time.Sleep(3 * time.Second)
		c.Heal()
		talking.Wait()
		for member := range members {
			if !slices.Equal(received[member], received[0]) {
				c.t.Errorf("member %d received %v, and member 0 %v", member, received[member], received[0])
			}
		}
	})
}

// readChat reads count messages and returns their senders in order. It checks that neither the
// room's sequence numbers nor any sender's own message numbers have gaps.
func readChat(t *testing.T, socket *websocket.Conn, count int) (senders []string) {
	t.Helper()
	_ = socket.SetReadDeadline(time.Now().Add(2 * time.Minute))
	counts := make(map[string]int)
	for number := 1; number <= count; number++ {
		var m struct {
			Number     int
			Name, Text string
		}
		if err := socket.ReadJSON(&m); err != nil || m.Number != number || m.Text != strconv.Itoa(counts[m.Name]) {
			t.Errorf("message %d is %+v, %v, want the text %d", number, m, err, counts[m.Name])
			break
		}
		counts[m.Name]++
		senders = append(senders, m.Name)
	}
	return senders
}
