package peercheck_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/activity"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/placement"
)

func TestMain(m *testing.M) {
	if m.Run() != 0 {
		return
	}
	if err := clustersim.FindLeaks(); err != nil {
		panic(err)
	}
}

type testCluster struct {
	*clustersim.Cluster

	t *testing.T
}

func run(t *testing.T, configure func(*holdfast.Config), test func(c testCluster)) {
	t.Helper()
	if testing.Short() {
		t.Skip("simulates a cluster for several minutes")
	}
	t.Parallel()
	clustersim.Bubble(t, func(t *testing.T) {
		c := clustersim.New(t, 1, func(_ string, cfg *holdfast.Config) {
			cfg.Classes, cfg.Log = map[string]actor.Class{}, slog.New(slog.DiscardHandler)
			configure(cfg)
		})
		defer c.Close()
		c.Heartbeat = 2 * time.Second
		if err := c.Form("a", "b", "c"); err != nil {
			t.Fatal(err)
		}
		test(testCluster{c, t})
	})
}

func (c testCluster) send(ctx context.Context, method, url string) string {
	c.t.Helper()
	r, _ := http.NewRequestWithContext(ctx, method, url, nil)
	response, err := c.Client().Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func (c testCluster) get(node, path string) string {
	c.t.Helper()
	return c.send(c.t.Context(), http.MethodGet, c.Node(node).AdminURL()+path)
}

func (c testCluster) expectProblems(want string) {
	c.t.Helper()
	var report activity.Report
	if err := json.Unmarshal([]byte(c.get("a", "/api/v1/activity?seconds=1")), &report); err != nil {
		c.t.Fatal(err)
	}
	var got []string
	for _, node := range report.Nodes {
		for _, problem := range node.Problems {
			got = append(got, node.Node+": "+problem)
		}
	}
	if strings.Join(got, "; ") != want {
		c.t.Errorf("the problems are %q, want %q", got, want)
	}
}

// longestDifference returns the value that the alert compares with 15 minutes.
func (c testCluster) longestDifference() (longest time.Duration) {
	for _, node := range c.Up() {
		for _, match := range regexp.MustCompile(`(?m)^holdfast_setting_differs_seconds\{.*\} (\S+)`).FindAllStringSubmatch(c.get(node, "/metrics"), -1) {
			seconds, _ := strconv.ParseFloat(match[1], 64)
			longest = max(longest, time.Duration(seconds)*time.Second)
		}
	}
	return longest
}

func authenticating(t *testing.T) (dir string, configure func(*holdfast.Config)) {
	t.Helper()
	dir = t.TempDir()
	for _, node := range []string{"a", "b", "c"} {
		for name, content := range map[string]string{".rules": `{"rules": [{"class": "*", "name": "*"}]}`, ".secret": strings.Repeat("s", 32)} {
			if err := os.WriteFile(dir+"/"+node+name, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir, func(cfg *holdfast.Config) {
		path := dir + "/" + cfg.Name
		cfg.Auth = &holdfast.AuthConfig{RulesFile: path + ".rules", JWT: &holdfast.JWTConfig{SecretFile: path + ".secret"}}
	}
}

func TestSettings(t *testing.T) {
	dir, configure := authenticating(t)
	ttl := time.Hour
	run(t, func(cfg *holdfast.Config) { configure(cfg); cfg.Limits.IdempotencyTTL = ttl }, func(c testCluster) {
		c.expectProblems("")
		ttl = 2 * time.Hour
		for i, want := range []string{
			`a: the setting "idempotency-ttl" differs from that of b, c`, `c: the setting "idempotency-ttl" differs from that of a, b`, "",
		} {
			c.Node(c.Names()[i]).Stop()
			c.Node(c.Names()[i]).Start()
			time.Sleep(10 * time.Minute)
			c.expectProblems(want)
			if got := c.longestDifference(); got >= 15*time.Minute {
				c.t.Errorf("during a rolling change a difference lasts %v, which fires the alert", got)
			}
		}
		if err := os.WriteFile(dir+"/b.secret", []byte(strings.Repeat("hunter2!", 4)), 0o600); err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(20 * time.Minute)
		c.expectProblems(`b: the setting "JWT secret" differs from that of a, c`)
		if got := c.longestDifference(); got < 15*time.Minute {
			c.t.Errorf("a lasting difference is reported as %v old, which does not fire the alert", got)
		}
	})
}

// A node that starts a month ahead says so, owns no shard, and neither drops a revocation nor dates one.
func TestOutvotedClock(t *testing.T) {
	_, configure := authenticating(t)
	var offset atomic.Int64
	run(t, func(cfg *holdfast.Config) {
		if configure(cfg); cfg.Name == "c" {
			internalnode.ExtrasOf(&cfg.Internal).WallClock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
		}
	}, func(c testCluster) {
		owned := func() (n int) {
			for shard := range placement.ShardID(c.Shards) {
				if owner := c.OwnerOf(shard); owner == "c" || owner == "" {
					n++
				}
			}
			return n
		}
		c.send(c.t.Context(), http.MethodPost, c.Node("a").AdminURL()+"/api/v1/revocations?subject=first")
		offset.Store(int64(30 * 24 * time.Hour))
		time.Sleep(15 * time.Minute)
		c.expectProblems("c: the clock is 720h0m0s ahead of that of other nodes")
		if n := owned(); n > 0 || !strings.Contains(c.get("c", "/metrics"), "\nholdfast_clock_trusted 0") {
			c.t.Errorf("the node owns %d shards or its metric is not 0", n)
		}
		c.send(c.t.Context(), http.MethodPost, c.Node("c").AdminURL()+"/api/v1/revocations?subject=second")
		time.Sleep(time.Second)
		list := c.get("a", "/api/v1/revocations")
		if today := fmt.Sprintf(`"time":"%s`, time.Now().UTC().Format(time.DateOnly)); strings.Count(strings.ReplaceAll(list, " ", ""), today) != 2 {
			c.t.Errorf("the revocations are %s, want two of today", list)
		}
		offset.Store(0)
		time.Sleep(2 * time.Minute)
		if c.expectProblems(""); owned() == 0 {
			c.t.Error("the node gets no shard back after its clock was set")
		}
	})
}
