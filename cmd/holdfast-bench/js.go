package main

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/project"
)

// jsProject holds JavaScript versions of the Go classes that are benchmarked.
//
//go:embed jsproject
var jsProject embed.FS

// serverUnderTest is a server that has the classes Counter and ChatRoom.
type serverUnderTest struct {
	*process

	name string
	root string // part of the URL path that precedes the class name
}

func (s serverUnderTest) increments(clients, objects int) httpLoad {
	return httpLoad{addresses: []string{s.httpAddr}, clients: clients, path: func(client, request int) string {
		return s.root + "Counter/js-" + strconv.Itoa((client+request*clients)%objects) + "/increment"
	}}
}

// Indexes into the result of startServers.
const (
	serverDirect = iota
	serverWorker
	serverGo
	serverWorkerd
)

// withServers returns a benchmark that starts new servers and passes them to measure. The variables
// in environment are set for the Holdfast processes only.
func withServers(measure func(context.Context, options, *resultTable, []serverUnderTest) error, environment ...string) benchmark {
	return func(ctx context.Context, o options, dir string, t *resultTable) error {
		t.other = "other"
		servers, err := startServers(ctx, o, dir, environment)
		if err == nil {
			err = measure(ctx, o, t, servers)
		}
		for _, s := range servers {
			err = errors.Join(err, s.kill())
		}
		return err
	}
}

// measureJSSpeed compares JavaScript classes with their Go equivalents and with workerd.
func measureJSSpeed(ctx context.Context, o options, t *resultTable, servers []serverUnderTest) error {
	for _, objects := range []int{1, manyObjects} {
		rates, err := medianRates(ctx, o, servers, func(ctx context.Context, s serverUnderTest) (float64, error) {
			result, err := s.increments(o.clients, objects).run(ctx, o.slice)
			return result.rate, err
		})
		if err != nil {
			return err
		}
		goal := map[int]string{1: ">= 4.00", manyObjects: ">= 3.00"}[objects]
		addRates(t, fmt.Sprintf("increments/s, %d objects, %d connections", objects, o.clients), servers, rates, goal)
	}
	if err := measureJSFanOut(ctx, o, t, servers); err != nil {
		return err
	}
	workers := []serverUnderTest{servers[serverWorker], servers[serverWorkerd]}
	rates, err := medianRates(ctx, o, workers, func(ctx context.Context, s serverUnderTest) (float64, error) {
		words := httpLoad{addresses: []string{s.httpAddr}, clients: 1, path: func(int, int) string { return "/Words/count" }}
		result, err := words.run(ctx, o.slice/4)
		return result.rate, err
	})
	if err == nil {
		t.add(ratioRow("requests/s that only compute; other: workerd", rates[0], rates[1], "-"))
	}
	return err
}

// startServers starts the servers to compare. The caller must kill the returned servers, even after
// an error.
func startServers(ctx context.Context, o options, dir string, environment []string) (servers []serverUnderTest, err error) {
	direct, err := packProject(ctx, dir, "direct")
	if err != nil {
		return nil, err
	}
	worker, err := packProject(ctx, dir, "")
	if err != nil {
		return nil, err
	}
	for _, s := range []struct{ name, root, script string }{
		{"JS without a Worker", "/objects/JS", direct}, {"JS behind a Worker", "/", worker}, {"Go", "/objects/", ""},
	} {
		p, err := startHoldfastEnv(ctx, environment, o, dir, "--idle-timeout=1h", "--script="+s.script)
		if err != nil {
			return servers, err
		}
		servers = append(servers, serverUnderTest{p, s.name, s.root})
	}
	module, err := jsProject.ReadFile("jsproject/index.js")
	if err != nil {
		return servers, err
	}
	p, err := startWorkerd(ctx, o, dir, workerdConfig, module)
	if err != nil {
		return servers, err
	}
	return append(servers, serverUnderTest{p, "workerd", "/"}), nil
}

// packProject bundles jsProject for a Wrangler environment. It returns the bundle's path under dir.
func packProject(ctx context.Context, dir, environment string) (string, error) {
	home, err := os.MkdirTemp(dir, "project-")
	if err != nil {
		return "", err
	}
	if err := os.CopyFS(home, jsProject); err != nil {
		return "", err
	}
	p, err := project.Read(filepath.Join(home, "jsproject"), project.Options{Environment: environment})
	if err != nil {
		return "", err
	}
	built, err := p.Build(ctx)
	if err != nil {
		return "", err
	}
	data, err := built.Bundle.Pack()
	if err != nil {
		return "", err
	}
	file := home + ".bundle"
	return file, os.WriteFile(file, data, 0o600)
}

// medianRates runs work on the servers in alternation and returns the median rate of each.
func medianRates(
	ctx context.Context, o options, servers []serverUnderTest, work func(context.Context, serverUnderTest) (float64, error),
) ([]float64, error) {
	rates := make([][]float64, len(servers))
	for round := range o.rounds + 1 {
		for i, s := range servers {
			rate, err := work(ctx, s)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.name, err)
			}
			if round > 0 { // round 0 warms up
				rates[i] = append(rates[i], rate)
			}
		}
	}
	medians := make([]float64, len(servers))
	for i := range servers {
		medians[i] = median(rates[i])
	}
	return medians, nil
}

// addRates adds rows that compare Holdfast's JavaScript classes with its Go classes and with
// workerd. Holdfast is measured with and without a Worker, whereas workerd always uses one.
func addRates(t *resultTable, what string, servers []serverUnderTest, rates []float64, workerdAim string) {
	for _, pair := range []struct {
		ours, other int
		aim         string
	}{
		{serverDirect, serverGo, ">= 0.60"},
		{serverDirect, serverWorkerd, workerdAim},
		{serverWorker, serverGo, ">= 0.60"},
		{serverWorker, serverWorkerd, workerdAim},
	} {
		t.add(ratioRow(what+": "+servers[pair.ours].name+"; other: "+servers[pair.other].name, rates[pair.ours], rates[pair.other], pair.aim))
	}
}

func ratioRow(what string, ours, other float64, goal string) resultRow {
	return resultRow{
		name: what, holdfast: fmt.Sprintf("%.0f", ours), other: fmt.Sprintf("%.0f", other), ratio: fmt.Sprintf("%.2f", ours/other), goal: goal,
	}
}

// measureJSFanOut compares the rate of broadcast deliveries.
func measureJSFanOut(ctx context.Context, o options, t *resultTable, servers []serverUnderTest) error {
	groups := map[string]*chatRoomClients{}
	for _, s := range servers {
		a, err := dialGroup(ctx, []string{s.httpAddr}, s.root+"ChatRoom/fanout", o.sockets)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		defer a.close()
		groups[s.name] = a
	}
	rates, err := medianRates(ctx, o, servers, func(ctx context.Context, s serverUnderTest) (float64, error) {
		var took time.Duration
		for range fanOutMessages {
			one, err := groups[s.name].broadcast(ctx, []byte(chatMessage))
			if err != nil {
				return 0, err
			}
			took += one
		}
		return fanOutMessages * float64(o.sockets) / took.Seconds(), nil
	})
	if err == nil {
		addRates(t, fmt.Sprintf("deliveries/s to %d sockets", o.sockets), servers, rates, "-")
	}
	return err
}

// measureJSMemory measures the memory of an object that is loaded but idle. It uses resident memory,
// because JavaScript heaps are outside the Go heap. A low GOGC keeps Go garbage out of the result.
func measureJSMemory(ctx context.Context, o options, t *resultTable, servers []serverUnderTest) error {
	servers = servers[serverWorker:]
	grown := make([]float64, len(servers))
	for i, s := range servers {
		if err := s.wake(ctx, "first", o.objects/5); err != nil { // start the VMs first, so that their memory is not counted
			return fmt.Errorf("%s: %w", s.name, err)
		}
		before, err := usageOf(s.cmd.Process.Pid)
		if err != nil {
			return err
		}
		if err := s.wake(ctx, "idle", o.objects); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		after, err := usageOf(s.cmd.Process.Pid)
		if err != nil {
			return err
		}
		grown[i] = float64(after.residentBytes-before.residentBytes) / float64(o.objects)
	}
	for i, s := range servers[1:] {
		t.add(ratioRow("resident bytes per object in memory; other: "+s.name, grown[0], grown[i+1], []string{"<= 7168 bytes", "-"}[i]))
	}
	return nil
}

func (s serverUnderTest) wake(ctx context.Context, prefix string, objects int) error {
	connection, err := dial(ctx, s.httpAddr)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // all responses were read
	for object := range objects {
		if err := connection.do(http.MethodGet, s.root+"Counter/"+prefix+"-"+strconv.Itoa(object)+"/get"); err != nil {
			return err
		}
	}
	return nil
}

// workerdConfig makes workerd listen on loopback and store its objects on disk.
const workerdConfig = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "main", worker = .main), (name = "disk", disk = (path = %q, writable = true))],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
);
const main :Workerd.Worker = (
  modules = [(name = "index.js", esModule = embed "index.js")],
  compatibilityDate = "2026-12-01",
  durableObjectNamespaces = [(className = "Counter", uniqueKey = "counter"), (className = "ChatRoom", uniqueKey = "chatroom"),
    (className = "Words", uniqueKey = "words")],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [(name = "Counter", durableObjectNamespace = "Counter"), (name = "ChatRoom", durableObjectNamespace = "ChatRoom"),
    (name = "Words", durableObjectNamespace = "Words")],
);
`

// startWorkerd serves a module with Cloudflare's runtime. template is its configuration, with %q
// for the data directory.
func startWorkerd(ctx context.Context, o options, dir, template string, module []byte) (*process, error) {
	path, err := exec.LookPath(o.workerd)
	if err != nil {
		return nil, fmt.Errorf("workerd: %w (run npm install workerd, and pass -workerd node_modules/.bin/workerd)", err)
	}
	home, err := os.MkdirTemp(dir, "workerd-")
	if err != nil {
		return nil, err
	}
	objects := filepath.Join(home, "objects")
	if err := os.Mkdir(objects, 0o750); err != nil {
		return nil, err
	}
	config := filepath.Join(home, "workerd.capnp")
	for file, data := range map[string][]byte{config: fmt.Appendf(nil, template, objects), filepath.Join(home, "index.js"): module} {
		if err := os.WriteFile(file, data, 0o600); err != nil {
			return nil, err
		}
	}
	p, lines, err := launch(ctx, nil, path, "serve", "--control-fd=1", config)
	if err != nil {
		return nil, err
	}
	for lines.Scan() {
		var message struct {
			Event string `json:"event"`
			Port  int    `json:"port"`
		}
		if json.Unmarshal(lines.Bytes(), &message) == nil && message.Event == "listen" {
			p.httpAddr = net.JoinHostPort("127.0.0.1", strconv.Itoa(message.Port))
			return p, nil
		}
	}
	return nil, fmt.Errorf("workerd exited without printing its address: %w", p.cmd.Wait())
}
