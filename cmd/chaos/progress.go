package chaos

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/term"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/tui"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Values of --view.
const (
	viewAuto = "auto"
	viewFull = "full"
	viewLine = "line"
)

type progressView interface {
	Show(s tui.State)
	Close() error
}

// openView opens the selected view. The view calls interrupt on Ctrl-C.
func openView(wanted string, progress io.Writer, interrupt func()) progressView {
	out, isFile := progress.(*os.File)
	if wanted == viewLine || !isFile || wanted == viewAuto && !(term.IsTerminal(out.Fd()) && term.IsTerminal(os.Stdin.Fd())) {
		return tui.NewProgressLogger(progress)
	}
	return tui.Open(os.Stdin, out, interrupt)
}

// phaseChecking is the phase after all faults and clients have ended.
const phaseChecking = "checking the final state"

func (r *runner) setPhase(now string, affected ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase, r.affected = now, affected
}

// sampleTimeout limits a status request. It must exceed the time that the responding node spends
// waiting for an unreachable peer.
const sampleTimeout = 3 * time.Second

// sampleOwners periodically records the owner of each shard until ctx ends.
func (r *runner) sampleOwners(ctx context.Context) {
	for more := true; more; more = retry.Sleep(ctx, sampleEvery) {
		at := r.load.Now()
		asking, cancel := context.WithTimeout(ctx, sampleTimeout)
		owners, _ := r.target.Monitor().Owners(asking) // on error, record a sample without owners
		cancel()
		r.mu.Lock()
		r.samples = append(r.samples, report.ShardOwnersSample{At: at, Owners: owners})
		r.mu.Unlock()
	}
}

func (r *runner) showProgress(ctx context.Context) {
	from, looked := 0, r.load.Now()
	state := tui.State{Title: fmt.Sprintf("seed %d, %s", r.result.Seed, r.result.Target)}
	lastResponse := make([]time.Duration, r.result.Shards) // time of each shard's last response
	for retry.Sleep(ctx, sampleEvery) {
		at := r.load.Now()
		r.mu.Lock()
		var owners []string
		if len(r.samples) > 0 {
			owners = r.samples[len(r.samples)-1].Owners
		}
		state.At, state.Phase, state.Violations = at, strings.TrimSpace(r.phase+" "+strings.Join(r.affected, " ")), r.violations
		state.Nodes, state.Faults = displayNodes(owners, state.Nodes, r.affected), r.past
		r.mu.Unlock()

		ops := r.load.Since(from)
		from += len(ops)
		f := report.Count(ops)
		state.Traffic = append(state.Traffic, tui.TrafficSample{
			Length: at - looked, Done: f.Done, Rejected: f.Rejected, Unknown: f.Unknown, P50: f.P50, P99: f.P99,
		})
		looked = at
		state.SinceResponse = report.SinceResponse(ops, lastResponse, at)
		if state.Phase == phaseChecking {
			clear(state.SinceResponse) // the clients have stopped, so a lack of responses is not an outage
		}
		r.view.Show(state)
	}
}

// displayNodes returns the nodes to display. It includes the current shard owners, the nodes
// affected by the current fault, and every node that was displayed before.
func displayNodes(owners []string, before []tui.Node, affected []string) (all []tui.Node) {
	for _, n := range before {
		all = append(all, tui.Node{Name: n.Name})
	}
	at := func(name string) *tui.Node {
		i := slices.IndexFunc(all, func(n tui.Node) bool { return n.Name == name })
		if i < 0 {
			i = len(all)
			all = append(all, tui.Node{Name: name})
		}
		return &all[i]
	}
	for _, owner := range owners {
		if owner != "" {
			at(owner).Owned++
		}
	}
	for _, name := range affected {
		at(name).Affected = true
	}
	slices.SortFunc(all, func(a, b tui.Node) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// liveCheckInterval is the minimum pause between checks during a run. The pause is extended so that
// checking takes at most a tenth of the run's time.
const liveCheckInterval = 5 * time.Second

// checkLive checks the history during the run, and saves the nodes' metrics at the first violation.
func (r *runner) checkLive(ctx context.Context) {
	for pause := liveCheckInterval; retry.Sleep(ctx, pause); {
		started := time.Now()
		found := r.load.CheckLive()
		pause = max(liveCheckInterval, 9*time.Since(started))
		var texts []string
		for _, a := range found {
			texts = append(texts, a.Workload+": "+a.Text)
		}
		r.mu.Lock()
		first := len(r.violations) == 0 && len(texts) > 0
		r.violations = texts
		r.mu.Unlock()
		if first {
			r.saveMetrics(ctx, "broken")
		}
	}
}

// someOwner returns the owner of some shard, or "" if none is known.
func (r *runner) someOwner() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.samples) == 0 {
		return ""
	}
	owners := r.samples[len(r.samples)-1].Owners
	for i := range owners {
		// Rotate through the shards from one fault to the next.
		if owner := owners[(i+len(r.result.Faults))%len(owners)]; owner != "" {
			return owner
		}
	}
	return ""
}
