package rehearsal

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	shards      = 32       // after the doubling
	maxLogBytes = 24 << 20 // of a replica; see docs/operations/sizing.md
)

// TestLaunch runs the template's server with its default settings, TLS and continuous backup. The cluster changes
// in the first 60% of the time. In the rest, its use of resources must level off.
func TestLaunch(t *testing.T) {
	if *launchTime == 0 || runtime.GOOS != "linux" {
		t.Skip("needs -launch, and the loopback addresses of Linux")
	}
	c := newCluster(t)
	upgraded := c.build("upgraded", "\tCoins ", "\tMatches int `json:\"matches\"`\n\tCoins ", "p.me.Coins +=", "p.me.Matches++\n\tp.me.Coins +=")
	c.start(0, 1, 2)
	c.await("the cluster to form", "status")
	players := &crowd{t: t, lines: make(map[string]int), transport: c.transport}
	for i := range 3 {
		players.endpoints = append(players.endpoints, "https://"+c.member(i).HTTP)
	}
	stopObserver := players.observe()
	defer stopObserver()

	began := time.Now()
	running, stop := context.WithTimeout(t.Context(), *launchTime)
	var bots sync.WaitGroup
	defer bots.Wait()
	defer stop()
	for range *launchBots {
		bots.Go(func() {
			for pause := time.Minute; retry.Sleep(running, mathrand.N(pause)); pause = time.Second {
				players.visit(running, 1+mathrand.IntN(3))
			}
		})
	}
	for _, step := range []struct {
		percent int
		name    string
		do      func()
	}{
		{8, "kill node 0", func() { c.crash(0) }},
		{16, "kill node 1", func() { c.crash(1) }},
		{24, "upgrade", func() { c.upgrade(upgraded) }},
		{34, "add node 3", func() { c.start(3); c.await("node 3 to join", "status") }},
		{42, "double the shards", func() { c.await("the splits", "shards", "double", "--to", strconv.Itoa(shards), "--wait", "5m") }},
		{50, "kill node 2", func() { c.crash(2) }},
		{56, "remove node 3", func() { c.await("node 3 to leave", "decommission", "node-3", "--wait"); c.stop(3) }},
	} {
		retry.Sleep(running, time.Until(began.Add(*launchTime*time.Duration(step.percent)/100)))
		t.Logf("%s %s: %v", time.Now().Format(time.TimeOnly), step.name, c.measure(players))
		step.do()
	}
	var samples []sample
	for percent := 68; percent <= 100; percent++ {
		retry.Sleep(running, time.Until(began.Add(*launchTime*time.Duration(percent)/100)))
		if samples = append(samples, c.measure(players)); percent%4 == 0 {
			t.Logf("%s at %d%%: %v", time.Now().Format(time.TimeOnly), percent, samples[len(samples)-1])
		}
	}
	checkLevel(t, samples)
	bots.Wait()
	players.check()
	stopObserver()
	c.await("equal replicas", "verify")
	c.await("an intact backup", "backup", "verify", "backups", "--identity-file", "backup.key")
}

// A sample holds the sums over the first three nodes.
type sample struct {
	at      time.Time
	players int
	metrics map[string]float64
}

func (s sample) String() string {
	mb := func(name string) float64 { return s.metrics[name] / 1e6 }
	return fmt.Sprintf("%d players, %.0f sockets, %.0f goroutines, heap %.0f MB, resident %.0f MB, state %.1f MB, log %.0f MB",
		s.players, s.metrics["holdfast_sockets"], s.metrics["go_goroutines"], mb("holdfast_memory_used_bytes"),
		mb("process_resident_memory_bytes"), mb("holdfast_state_disk_bytes"), mb("holdfast_log_disk_bytes"))
}

var metricLine = regexp.MustCompile(`(?m)^(\w+)(?:\{.*\})? (\S+)$`)

func (c *cluster) measure(players *crowd) sample {
	s := sample{at: time.Now(), metrics: make(map[string]float64)}
	players.update(func() { s.players = len(players.accounts) })
	transport := &http.Transport{DisableKeepAlives: true}
	for i := range 3 {
		var page bytes.Buffer
		request, _ := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "http://"+c.member(i).Admin+"/metrics", nil)
		response, err := transport.RoundTrip(request)
		c.must(err)
		_, err = page.ReadFrom(response.Body)
		c.must(errors.Join(err, response.Body.Close()))
		for _, line := range metricLine.FindAllStringSubmatch(page.String(), -1) {
			value, _ := strconv.ParseFloat(line[2], 64)
			s.metrics[line[1]] += value
		}
	}
	return s
}

// checkLevel compares the means of two halves of the samples, because compactions and collections make single ones vary.
func checkLevel(t *testing.T, samples []sample) {
	t.Helper()
	mean := func(part []sample, name string) (sum float64) {
		for _, s := range part {
			sum += s.metrics[name] / float64(len(part))
		}
		return sum
	}
	before, after := samples[:len(samples)/2], samples[len(samples)/2:]
	players := float64(after[len(after)/2].players) / float64(before[len(before)/2].players)
	for name, limit := range map[string]float64{
		"go_goroutines": 1.1, "holdfast_memory_used_bytes": 1.2, "holdfast_state_disk_bytes": 1.2 * players,
	} {
		growth := mean(after, name) / mean(before, name)
		if t.Logf("%s: mean %.0f, then %.0f", name, mean(before, name), mean(after, name)); !(growth <= limit) { // or is NaN
			t.Errorf("%s has grown by a factor of %.2f, want at most %.2f", name, growth, limit)
		}
	}
	first, last := samples[0], samples[len(samples)-1]
	// At this load a shard takes hours to fill its log, so the log has only a bound.
	if limit := 3 * shards * maxLogBytes; last.metrics["holdfast_log_disk_bytes"] > float64(limit) {
		t.Errorf("the logs take %.0f bytes, want at most %d", last.metrics["holdfast_log_disk_bytes"], limit)
	}
	for _, name := range []string{
		"process_cpu_seconds_total", "holdfast_batch_bytes_count", "holdfast_log_written_bytes_total", "holdfast_socket_frame_bytes_total",
	} {
		perSecond := (last.metrics[name] - first.metrics[name]) / last.at.Sub(first.at).Seconds()
		t.Logf("%s: %.4g per second, %.4g per socket", name, perSecond, perSecond/mean(samples, "holdfast_sockets"))
	}
}

// cluster is a set of processes. Their files are in the working directory.
type cluster struct {
	t         *testing.T
	source    string // the template's directory
	binary    string
	network   netip.Addr
	roots     *x509.CertPool
	recipient string // of the backups
	nodes     [4]*localnode.Process
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, network: localnode.Loopback(), roots: x509.NewCertPool()}
	var err error
	c.source, err = filepath.Abs("../../../objects/demos/arena")
	c.must(err)
	t.Chdir(t.TempDir())
	c.binary = c.build("first")
	c.recipient = strings.TrimSpace(c.await("a backup key", "backup", "keygen", "backup.key"))

	server := httptest.NewTLSServer(nil) // only for its certificate
	server.Close()
	c.roots.AddCert(server.Certificate())
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	c.must(errors.Join(err, os.Mkdir("backups", 0o700), localnode.EnsureKey("cluster.key"),
		os.WriteFile("tls.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600),
		os.WriteFile("tls.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)))
	t.Cleanup(func() {
		for i, p := range c.nodes {
			log, _ := os.ReadFile(fmt.Sprint("log-", i))
			if err := p.Kill(); err != nil {
				t.Error(err)
			}
			t.Logf("warnings of node %d:\n%s", i, bytes.Join(regexp.MustCompile(`(?m)^.*(WARN|ERROR|panic).*\n`).FindAll(log, 100), nil))
		}
	})
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// build builds the template's server. Each pair of edits replaces a text in player.go.
func (c *cluster) build(name string, edits ...string) (binary string) {
	binary, err := filepath.Abs(name)
	c.must(err)
	original := filepath.Join(c.source, "game", "player.go")
	text, err := os.ReadFile(original)
	c.must(err)
	edited := strings.NewReplacer(edits...).Replace(string(text))
	if len(edits) > 0 && edited == string(text) {
		c.t.Fatalf("%s has none of %q", original, edits)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{original: binary + ".go"}})
	c.must(errors.Join(err, os.WriteFile(binary+".go", []byte(edited), 0o600), os.WriteFile(binary+".json", overlay, 0o600)))
	if out, err := exec.Command("go", "-C", c.source, "build", "-overlay", binary+".json", "-o", binary).CombinedOutput(); err != nil {
		c.t.Fatalf("go build: %v\n%s", err, out)
	}
	return binary
}

func (c *cluster) member(i int) localnode.Member {
	address := func(port uint16) string { return netip.AddrPortFrom(c.network, port+100*uint16(i)).String() }
	name := fmt.Sprint("node-", i)
	return localnode.Member{
		Name: name, Data: name, KeyFile: "cluster.key", HTTP: address(8080), Admin: address(8081), Peer: address(7000), Gossip: address(7946),
	}
}

// transport gives each device an address of its own, so that the limits per address apply as they do in production.
func (c *cluster) transport() *http.Transport {
	from := net.IPv4(127, 255, byte(mathrand.IntN(255)), byte(1+mathrand.IntN(254)))
	return &http.Transport{
		DialContext:     (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}).DialContext,
		TLSClientConfig: &tls.Config{RootCAs: c.roots, ServerName: "example.com"},
	}
}

func (c *cluster) start(nodes ...int) {
	for _, i := range nodes {
		log, err := os.OpenFile(fmt.Sprint("log-", i), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		c.must(err)
		cmd := exec.Command(c.binary, append(c.member(i).Flags(),
			"--join", c.member(0).Gossip+","+c.member(1).Gossip+","+c.member(2).Gossip, "--bootstrap-expect", "3",
			"--http-cert", "tls.crt", "--http-key", "tls.key", "--backup-to", "backups", "--backup-recipient", c.recipient)...)
		cmd.Stderr = log
		c.nodes[i], err = localnode.Start(cmd)
		c.must(errors.Join(err, log.Close()))
	}
}

func (c *cluster) stop(i int) {
	c.must(errors.Join(c.nodes[i].Signal(syscall.SIGTERM), c.nodes[i].KillAfter(time.Minute)))
}

// crash kills a node, and starts it again after about the time that Kubernetes takes.
func (c *cluster) crash(i int) {
	c.must(c.nodes[i].Kill())
	retry.Sleep(c.t.Context(), 15*time.Second)
	c.restart(i)
}

func (c *cluster) upgrade(binary string) {
	c.binary = binary
	for i := range 3 {
		c.stop(i)
		c.restart(i)
	}
}

func (c *cluster) restart(i int) {
	c.start(i)
	c.await("a node to return", "status", "--admin", c.member(i).Admin)
}

// await repeats a command of the server until it succeeds, and returns its output.
func (c *cluster) await(what string, args ...string) string {
	c.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; retry.Sleep(c.t.Context(), time.Second) {
		var stderr bytes.Buffer
		cmd := exec.CommandContext(c.t.Context(), c.binary, args...)
		cmd.Env, cmd.Stderr = append(os.Environ(), "HOLDFAST_ADMIN="+c.member(0).Admin), &stderr
		out, err := cmd.Output()
		if err == nil {
			return string(out)
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("waiting for %s: %v\n%s%s", what, err, out, &stderr)
		}
	}
}
