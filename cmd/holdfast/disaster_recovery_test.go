package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// recoveryDrill follows docs/operations/disaster-recovery.md on three processes. The first one, n1,
// always keeps its data.
type recoveryDrill struct {
	*processCluster

	t      *testing.T
	client *http.Client
	copies string   // stands for /tmp/copies
	blocks []string // console blocks that have not run yet
}

func (d *recoveryDrill) flag(node int, name string) string {
	return d.args[node][slices.Index(d.args[node], name)+1]
}

func (d *recoveryDrill) environment() map[string]string {
	return map[string]string{"HOLDFAST_ADMIN": d.flag(0, "--admin")}
}

// maskOutput hides the parts of a line that vary between runs.
func maskOutput(line string) string {
	line = regexp.MustCompile(`[0-9a-f]{32}`).ReplaceAllString(line, "ID")
	line = regexp.MustCompile(`\d{4}-\S+Z|(index|entry|Recovered \d+ of) \d+|^\d+ |leader on \S+`).ReplaceAllString(line, "N ")
	return strings.Join(strings.Fields(strings.ReplaceAll(line, "node-", "n")), " ")
}

// follow runs the first remaining block that contains text. Each line that the guide shows must be
// in the output. Commands that change nothing are repeated until that is the case.
func (d *recoveryDrill) follow(text string) {
	d.t.Helper()
	i := slices.IndexFunc(d.blocks, func(block string) bool { return strings.Contains(block, text) })
	if i < 0 {
		d.t.Fatalf("the guide has no block with %q", text)
	}
	paths := strings.NewReplacer("/var/lib/holdfast", d.flag(0, "--data"), "/tmp/copies", d.copies)
	for step := range strings.SplitSeq(strings.TrimPrefix(d.blocks[i], "$ "), "\n$ ") {
		line, want, _ := strings.Cut(step, "\n")
		run := func() error {
			_, stdout, stderr := command(d.t, d.environment(), strings.Fields(paths.Replace(line))[1:]...)
			var got []string
			for line := range strings.Lines(stdout) {
				got = append(got, maskOutput(line))
			}
			for line := range strings.Lines(want) {
				if line = maskOutput(line); line != "…" && line != "" && !slices.Contains(got, line) {
					return fmt.Errorf("the output lacks %q:\n%s%s", line, stdout, stderr)
				}
			}
			return nil
		}
		if !strings.Contains(line, "--yes") {
			await(d.t, line, run)
		} else if err := run(); err != nil {
			d.t.Fatalf("%s: %v", line, err)
		}
	}
	d.blocks = slices.Delete(d.blocks, i, i+1)
}

func (d *recoveryDrill) startNodes(nodes ...int) {
	d.t.Helper()
	var starting sync.WaitGroup
	for _, i := range nodes {
		starting.Go(func() { d.start(d.t, i) })
	}
	if starting.Wait(); d.t.Failed() {
		d.t.FailNow()
	}
}

func (d *recoveryDrill) killNodes(nodes ...int) {
	d.t.Helper()
	for _, i := range nodes {
		d.nodes[i].kill(d.t)
	}
}

func (d *recoveryDrill) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// drillCounters is enough objects to have some in every shard.
const drillCounters = 24

// counters reads each counter until it responds, increments it if asked to, and checks its value.
func (d *recoveryDrill) counters(url string, increment bool, want int) {
	d.t.Helper()
	for i := range drillCounters {
		object := fmt.Sprintf("%s/objects/Counter/drill-%d/", url, i)
		var got struct{ Value int }
		await(d.t, "read "+object, func() error { return fetch(d.t.Context(), d.client, object+"get", &got) })
		if increment {
			_, err := tryHTTP(d.t.Context(), d.client, http.MethodPost, object+"increment", "")
			d.check(err)
			got.Value++
		}
		if got.Value != want {
			d.t.Fatalf("%s has the value %d, want %d", object, got.Value, want)
		}
	}
}

func (d *recoveryDrill) increment(node, want int) {
	d.t.Helper()
	d.counters(d.url(node), true, want)
}

func (d *recoveryDrill) read(url string, want int) {
	d.t.Helper()
	d.counters(url, false, want)
}

// settle waits until all shards are on their preferred owners, so that no write meets a handover.
func (d *recoveryDrill) settle(nodes int) {
	d.t.Helper()
	await(d.t, "a settled cluster", func() error {
		var o cluster.Overview
		err := fetch(d.t.Context(), d.client, "http://"+d.flag(0, "--admin")+"/api/v1/cluster", &o)
		moving := func(s cluster.ShardOverview) bool {
			behind := func(r cluster.ReplicaOverview) bool { return r.Lag == nil || *r.Lag > 0 }
			return len(s.Wanted) != nodes || s.Owner != s.Wanted[0] || slices.ContainsFunc(s.Replicas, behind)
		}
		if err == nil && (o.State != cluster.ConditionOK || slices.ContainsFunc(o.Shards, moving)) {
			err = fmt.Errorf("the cluster is %s: %+v", o.State, o.Shards)
		}
		return err
	})
}

// restoreOlderCopies gives the counters the value 2 on n1 and 1 on the others, in the same terms.
func (d *recoveryDrill) restoreOlderCopies() {
	d.killNodes(0, 1, 2)
	for _, i := range []int{1, 2} {
		d.check(os.CopyFS(d.flag(i, "--data")+".copy", os.DirFS(d.flag(i, "--data"))))
	}
	d.startNodes(0, 1, 2)
	d.settle(3)
	d.increment(0, 1)
	d.increment(0, 2)
	d.settle(3)
	d.killNodes(0, 1, 2)
	for _, i := range []int{1, 2} {
		d.check(os.RemoveAll(d.flag(i, "--data")))
		d.check(os.Rename(d.flag(i, "--data")+".copy", d.flag(i, "--data")))
	}
	d.startNodes(1, 2)
	d.increment(1, 1)
	d.startNodes(0)
	d.read(d.url(0), 1)
	d.settle(3)
	d.read(d.url(0), 1)
	d.follow("has set aside")
	d.follow("recover set-aside")
	copies := startProcess(d.t, d.copies)
	d.read(copies.url, 2)
	copies.kill(d.t)
	d.check(os.RemoveAll(filepath.Join(d.flag(0, "--data"), "set-aside")))
}

// loseTwoDisks ends with n1 and an empty n2 running.
func (d *recoveryDrill) loseTwoDisks() {
	d.killNodes(1, 2)
	path, err := binary()
	d.check(err)
	var empty []*exec.Cmd
	for _, i := range []int{1, 2} {
		d.check(os.Rename(d.flag(i, "--data"), d.flag(i, "--data")+".lost"))
		cmd := exec.CommandContext(d.t.Context(), path, d.args[i]...)
		d.check(cmd.Start())
		empty = append(empty, cmd)
	}
	d.follow("4 lost")
	if _, err := tryHTTP(d.t.Context(), d.client, http.MethodGet, d.nodes[0].adminURL+"/readyz", ""); err == nil {
		d.t.Error("the survivor is ready although it can serve no shard")
	}
	for _, cmd := range empty {
		d.check(cmd.Process.Signal(syscall.SIGKILL))
		cmd.Wait()
	}
	d.killNodes(0)
	d.follow("Nothing has been changed")
	d.follow("Recovered. Start this node")
	d.startNodes(0)
	d.read(d.url(0), 1)

	old := slices.Clone(d.args[2])
	old[slices.Index(old, "--data")+1] += ".lost"
	if _, err := tryProcess(d.t, old...); err == nil || !strings.Contains(err.Error(), "recovered without this node") {
		d.t.Errorf("start with a directory from before the recovery = %v", err)
	}
	d.startNodes(1)
}

// loseShards relies on the shards of a two-node cluster having one voter each.
func (d *recoveryDrill) loseShards() {
	d.settle(2)
	d.increment(1, 2)
	d.settle(2)
	d.killNodes(1)
	d.follow("recover shards")
	d.read(d.url(0), 2)
	d.startNodes(1, 2)
	d.follow("epoch    1")
	d.read(d.url(2), 2)
	d.follow("holdfast verify")
}

func TestDisasterRecoveryGuide(t *testing.T) {
	t.Parallel()
	d := &recoveryDrill{
		processCluster: startProcesses(t, 3, "--shards", "4"), t: t, client: newClient(t, nil),
		copies: filepath.Join(t.TempDir(), "copies"), blocks: doctest.Blocks(t, "../../docs/operations/disaster-recovery.md", "console"),
	}
	d.settle(3)
	d.restoreOlderCopies()
	d.loseTwoDisks()
	d.loseShards()
	if len(d.blocks) > 0 {
		t.Errorf("these blocks of the guide did not run:\n%s", strings.Join(d.blocks, "\n"))
	}
}
