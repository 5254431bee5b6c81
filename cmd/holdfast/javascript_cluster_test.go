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
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/script"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/project"
	"github.com/holdfast-dev/holdfast/objects/suite"
)

var deployed = flag.Bool("deployed", false, "run the suite on the TypeScript classes, deployed to a cluster for each case")

// scripted is three nodes in a bubble that run what is deployed to them.
type scripted struct {
	*clustertest.Cluster

	t        *testing.T
	level    int // the newest feature level that nodes know which start now; 0: all
	attached map[string]cmd.Attachment
}

// withScripted runs a test on such a cluster.
func withScripted(t *testing.T, level int, test func(c *scripted)) {
	t.Helper()
	t.Parallel()
	runScripted(t, level, 0, test)
}

// runScripted is withScripted for a serial test, with a Raft heartbeat timeout; 0 selects the default.
func runScripted(t *testing.T, level int, heartbeat time.Duration, test func(c *scripted)) {
	t.Helper()
	clustertest.Bubble(t, func(t *testing.T) {
		c := &scripted{t: t, level: level, attached: make(map[string]cmd.Attachment)}
		c.Cluster = clustertest.New(t, 0, func(node string, config *holdfast.Config) {
			config.Log, config.Limits.IdleTimeout = slog.New(slog.DiscardHandler), time.Minute
			config.Classes = map[string]actor.Class{}
			config.FeatureLevel = c.level
			attachment, err := script.Extend(cmd.Program{}, cmd.IOStreams{}).Configure(config)
			c.check(err)
			t.Cleanup(attachment.Close)
			c.attached[node] = attachment
		})
		c.Network.Default = clustertest.LinkConfig{} // cases of the suite compare times
		c.Heartbeat = heartbeat
		defer c.Close()
		c.check(c.Form("a", "b", "c"))
		for _, node := range c.Up() {
			c.attach(node)
		}
		test(c)
	})
}

func (c *scripted) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *scripted) attach(node string) {
	c.check(c.attached[node].Attach(c.t.Context(), c.Node(node).Running()))
}

// revive starts a node that was killed.
func (c *scripted) revive(node *clustertest.Node) {
	node.Start()
	c.attach(node.Name())
	c.check(c.Eventually("the cluster settles", time.Minute, func() error { return c.Settled("a", "b", "c") }))
}

func (c *scripted) ask(method, url string, body []byte) (string, error) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, url, bytes.NewReader(body))
	c.check(err)
	resp, err := c.Client().Do(r)
	c.check(err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, answer)
	}
	return string(answer), err
}

// deploy takes the steps of 'holdfast deploy' for a project that has had so many deployments.
func (c *scripted) deploy(b *bundle.Bundle, after int) error {
	version, err := b.Hash()
	c.check(err)
	packed, err := b.Pack()
	c.check(err)
	operators := c.Node("a").AdminURL()
	_, err = c.ask("PUT", operators+"/bundles/"+version+"/0?of=1", packed)
	for _, step := range []string{"version", "trial", "deploy"} {
		if err == nil {
			_, err = c.ask("POST", fmt.Sprintf("%s/projects/%s/%s?version=%s&after=%d", operators, b.Script, step, version, after), nil)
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
	withScripted(t, 0, func(c *scripted) {
		c.check(c.deploy(b, 0))
		for _, node := range c.Up() {
			_, err := c.ask("POST", c.Node(node).URL()+"/api/objects/Counter/x/increment", nil)
			c.check(err)
		}
		c.Owner(b.Script+"/Counter", "x").Kill()
		if got, err := c.ask("GET", c.Node(c.Up()[0]).URL()+"/api/objects/Counter/x/get", nil); got != `{"value":3}` {
			c.t.Errorf("after the death of its owner the counter has %s, %v, want 3", got, err)
		}
	})
}

// Runs the conformance suite on three nodes, through the project's Worker. A restart kills each node
// in turn.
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
				// The case waits for hours, which take too long to simulate with normal heartbeats.
				runDeployed(t, b, test, 10*time.Minute, time.Sleep)
			}
		})
	}
}

// runDeployed runs a case on a new cluster and reports whether it was skipped.
func runDeployed(t *testing.T, b *bundle.Bundle, test suite.Case, heartbeat time.Duration, elapse func(time.Duration)) (skipped bool) {
	t.Helper()
	t.Run(fmt.Sprint("elapse=", elapse != nil), func(t *testing.T) {
		runScripted(t, 0, heartbeat, func(c *scripted) {
			defer func() { skipped = c.t.Skipped() }()
			c.check(c.deploy(b, 0))
			var turn atomic.Int64
			test.Run(c.t, suite.Target{
				URL:    func() string { return c.Node(c.Names()[turn.Add(1)%3]).URL() + "/api" },
				Dial:   c.Dial,
				Elapse: elapse,
				Restart: func() {
					for _, name := range c.Names() {
						c.Node(name).Kill()
						c.revive(c.Node(name))
					}
				},
			})
		})
	})
	return skipped
}

// Members of the example chat talk while owners are killed and cut off, and a new version is deployed. Each hears every message
// once, and all in the same order.
func TestJavaScriptChatScene(t *testing.T) {
	chat := example(t, "chat")
	withScripted(t, 0, func(c *scripted) {
		c.check(c.deploy(chat, 0))
		room := "r"
		for c.Owner("chat/Room", room).Name() == "a" { // the members' own node stays
			room += "r"
		}
		const members, each = 3, 60
		var talking sync.WaitGroup
		defer talking.Wait()
		heard := make([][]string, members)
		for member := range members {
			socket, resp, err := (&websocket.Dialer{NetDialContext: c.Dial}).Dial(fmt.Sprintf("ws://a:80/rooms/%s?name=%d", room, member), nil)
			c.check(err)
			defer resp.Body.Close()
			defer socket.Close()
			talking.Go(func() { heard[member] = hearChat(c.t, socket, members*each) })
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
		c.revive(owner)
		chat.CPUMillis = 20_000 // another version
		c.check(c.deploy(chat, 1))
		c.Partition(owner.Name())
		time.Sleep(3 * time.Second)
		c.Heal()
		talking.Wait()
		for member := range members {
			if !slices.Equal(heard[member], heard[0]) {
				c.t.Errorf("member %d has heard %v, and member 0 %v", member, heard[member], heard[0])
			}
		}
	})
}

// hearChat demands messages without a gap in the numbers of the room or of any sender, and returns who sent them.
func hearChat(t *testing.T, socket *websocket.Conn, count int) (senders []string) {
	t.Helper()
	_ = socket.SetReadDeadline(time.Now().Add(2 * time.Minute))
	said := make(map[string]int)
	for number := 1; number <= count; number++ {
		var m struct {
			Number     int
			Name, Text string
		}
		if err := socket.ReadJSON(&m); err != nil || m.Number != number || m.Text != strconv.Itoa(said[m.Name]) {
			t.Errorf("message %d is %+v, %v, want the text %d", number, m, err, said[m.Name])
			break
		}
		said[m.Name]++
		senders = append(senders, m.Name)
	}
	return senders
}

// While a node of an older version is in the cluster nothing is deployed, and the operator is told why. After the upgrade it is.
func TestJavaScriptBesideAnOlderNode(t *testing.T) {
	b := example(t, "typescript")
	withScripted(t, 4, func(c *scripted) {
		c.level = 0
		for _, name := range c.Names() {
			if err := c.deploy(b, 0); err == nil || !strings.Contains(err.Error(), "level") {
				c.t.Errorf("deploy before the upgrade of %s = %v, want an error about the feature level", name, err)
			}
			c.Node(name).Kill()
			c.revive(c.Node(name))
		}
		c.check(c.Eventually("a deployment", time.Minute, func() error { return c.deploy(b, 0) }))
	})
}
