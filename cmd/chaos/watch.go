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
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/screen"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// Ways to see how a run goes.
const (
	viewAuto = "auto"
	viewFull = "full"
	viewLine = "line"
)

// view shows how a run goes.
type view interface {
	Show(s screen.State)
	Close() error
}

// openView returns the view that is wanted. interrupt ends the run.
func openView(wanted string, progress io.Writer, interrupt func()) view {
	out, isFile := progress.(*os.File)
	if wanted == viewLine || !isFile || wanted == viewAuto && !(term.IsTerminal(out.Fd()) && term.IsTerminal(os.Stdin.Fd())) {
		return screen.NewLines(progress)
	}
	return screen.Open(os.Stdin, out, interrupt)
}

// sayChecking is what is done when all faults are over, and clients ask for nothing any more.
const sayChecking = "checking what is left"

// say notes what is being done to the cluster, and to which nodes.
func (t *test) say(now string, met ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now, t.met = now, met
}

// samplePatience is longer than a node waits for a silent one before it says how the cluster is.
const samplePatience = 3 * time.Second

// sample notes who owns each shard, until ctx ends.
func (t *test) sample(ctx context.Context) {
	for more := true; more; more = loadclient.Pause(ctx, sampleEvery) {
		at := t.use.Now()
		asking, cancel := context.WithTimeout(ctx, samplePatience)
		owners, _ := t.target.Census().Owners(asking) // none: nobody knows
		cancel()
		t.mu.Lock()
		t.samples = append(t.samples, report.Sample{At: at, Owners: owners})
		t.mu.Unlock()
	}
}

// watch shows how the run goes.
func (t *test) watch(ctx context.Context) {
	from, looked := 0, t.use.Now()
	state := screen.State{Title: fmt.Sprintf("seed %d, %s", t.result.Seed, t.result.Target)}
	answered := make([]time.Duration, t.result.Shards) // when a shard last did
	for loadclient.Pause(ctx, sampleEvery) {
		at := t.use.Now()
		t.mu.Lock()
		var owners []string
		if len(t.samples) > 0 {
			owners = t.samples[len(t.samples)-1].Owners
		}
		state.At, state.Now, state.Broken = at, strings.TrimSpace(t.now+" "+strings.Join(t.met, " ")), t.broken
		state.Nodes, state.Faults = nodes(owners, state.Nodes, t.met), t.past
		t.mu.Unlock()

		calls := t.use.Since(from)
		from += len(calls)
		f := report.Count(calls)
		state.Traffic = append(state.Traffic, screen.Traffic{
			Length: at - looked, Done: f.Done, Refused: f.Refused, Unknown: f.Unknown, P50: f.P50, P99: f.P99,
		})
		looked = at
		state.Silent = report.Silent(calls, answered, at)
		if state.Now == sayChecking {
			clear(state.Silent) // nobody asks them
		}
		t.view.Show(state)
	}
}

// nodes returns the nodes that own shards now, or did before: who does not is still there, or comes back.
func nodes(owners []string, before []screen.Node, met []string) (all []screen.Node) {
	for _, n := range before {
		all = append(all, screen.Node{Name: n.Name})
	}
	at := func(name string) *screen.Node {
		i := slices.IndexFunc(all, func(n screen.Node) bool { return n.Name == name })
		if i < 0 {
			i = len(all)
			all = append(all, screen.Node{Name: name})
		}
		return &all[i]
	}
	for _, owner := range owners {
		if owner != "" {
			at(owner).Owned++
		}
	}
	for _, name := range met {
		at(name).Met = true
	}
	slices.SortFunc(all, func(a, b screen.Node) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// lookEvery is the least time between two looks for what is broken. They take at most a tenth of the time.
const lookEvery = 5 * time.Second

// look finds out while the run goes on what is broken already, and has the nodes' metrics of that moment kept.
func (t *test) look(ctx context.Context) {
	for pause := lookEvery; loadclient.Pause(ctx, pause); {
		begun := time.Now()
		found := t.use.Look()
		pause = max(lookEvery, 9*time.Since(begun))
		var texts []string
		for _, a := range found {
			texts = append(texts, a.Workload+": "+a.Text)
		}
		t.mu.Lock()
		first := len(t.broken) == 0 && len(texts) > 0
		t.broken = texts
		t.mu.Unlock()
		if first {
			t.measure(ctx, "broken")
		}
	}
}

// someOwner returns a node that owns a shard which clients use.
func (t *test) someOwner() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.samples) == 0 {
		return ""
	}
	owners := t.samples[len(t.samples)-1].Owners
	for i := range owners {
		// Not the same shard each time: the number of faults turns them.
		if owner := owners[(i+len(t.result.Faults))%len(owners)]; owner != "" {
			return owner
		}
	}
	return ""
}
