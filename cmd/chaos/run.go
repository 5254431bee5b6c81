package chaos

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/local"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/screen"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const (
	formPatience = 2 * time.Minute  // for the nodes to form a cluster
	readPatience = 3 * time.Minute  // for what is left to be read
	hopeless     = 15 * time.Second // the same, if the cluster does not recover; and for it to recover when the run is ended
	quiet        = time.Second / 2  // before the first fault, and between two
	sampleEvery  = 500 * time.Millisecond
)

// test is one run.
type test struct {
	options   *options
	target    target
	workloads []workload.Workload
	use       *workload.Run
	result    *report.Result
	view      view

	mu      sync.Mutex // guards the following fields
	samples []report.Sample
	now     string   // what is being done to the cluster
	met     []string // nodes to which it is done
	past    []string // faults that are over
	broken  []string // promises, as far as it is known
}

// run starts a cluster, breaks it, and says what came of it.
func run(ctx context.Context, p Program, o *options, out, progress io.Writer) error {
	if err := os.MkdirAll(o.output, 0o755); err != nil { // better now than when all is done
		return fmt.Errorf("--output: %w", err)
	}
	work, err := local.NewWorkdir()
	if err != nil {
		return err
	}
	defer work.Close() //nolint:errcheck // the next run sweeps what is left
	dir := work.Path
	t, err := runIn(ctx, dir, p, o, progress)
	if err != nil {
		return err
	}
	history := t.use.History()
	if err := errors.Join(t.result.WriteText(out, history), keep(o.output, dir, t.result, t.workloads, history, o.keepData)); err != nil {
		return err
	}
	return verdict(t.result)
}

// runIn is a run whose nodes have their files in a directory.
func runIn(ctx context.Context, dir string, p Program, o *options, progress io.Writer) (*test, error) {
	if o.seed == 0 {
		var seed [4]byte
		rand.Read(seed[:]) // never fails
		o.seed = uint64(binary.BigEndian.Uint32(seed[:])) + 1
	}
	at, err := open(ctx, o, dir, progress)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(progress, "seed %d: %s\n", o.seed, at) //nolint:errcheck // nobody reads it; the run goes on
	t := &test{options: o, target: at, workloads: o.chosen(p.Workloads)}
	t.result = report.New(fmt.Sprint(at), o.seed)
	t.result.Flags = o.given
	playing, interrupt := context.WithCancel(ctx)
	defer interrupt()
	t.view = openView(o.view, progress, interrupt)
	t.view.Show(screen.State{Title: t.result.Target, Now: "waiting for the nodes to form a cluster"})
	t.play(playing)
	if err := t.view.Close(); err != nil {
		fmt.Fprintf(progress, "the full view: %v\n", err) //nolint:errcheck // nobody reads it; the run is over
	}
	t.measure(context.WithoutCancel(ctx), "end")
	if err := at.Close(); err != nil {
		t.result.Missed = append(t.result.Missed, err.Error())
		t.result.Decide()
	}
	return t, nil
}

// verdict returns nil if every promise was kept.
func verdict(r *report.Result) error {
	if r.Verdict == report.Held {
		return nil
	}
	return &verdictError{r.Verdict}
}

// play does everything to the cluster, and fills the result.
func (t *test) play(ctx context.Context) {
	t.use = workload.Begin(workload.Config{
		Workloads: t.workloads, Clients: t.options.clients, Every: t.options.every, Timeout: t.options.timeout, Seed: t.options.seed,
		Doors: t.target.Doors,
	})
	if err := t.whole(ctx, formPatience); err != nil {
		t.result.Untested = append(t.result.Untested, "the cluster did not form: "+err.Error())
		t.result.Decide()
		return
	}
	if owners, _ := t.target.Census().Owners(ctx); len(owners) > 0 {
		t.result.Shards = len(owners)
	} else {
		t.result.Skipped = append(t.result.Skipped, report.Skipped{
			What: "owners and --max-gap",
			Why:  "nobody says who owns which shard: any node stands in for an owner, and no shard's silence is measured",
		})
	}
	using, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var users sync.WaitGroup
	users.Go(func() { t.use.Use(using) })
	users.Go(func() { t.look(using) })
	watching, unwatch := context.WithCancel(context.WithoutCancel(ctx))
	var watcher sync.WaitGroup
	watcher.Go(func() { t.sample(watching) })
	watcher.Go(func() { t.watch(watching) })
	defer watcher.Wait()
	defer unwatch()
	t.breakAll(ctx)
	t.say("quiet")
	loadclient.Pause(ctx, quiet)
	stop()
	users.Wait()
	t.conclude(context.WithoutCancel(ctx))
}

// whole waits until the cluster is. Whoever ends the run does not want to wait for long.
func (t *test) whole(ctx context.Context, patience time.Duration) error {
	waiting, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(hopeless, cancel) })()
	return t.target.Whole(waiting)
}

// breakAll does one fault after the other until there are no more, or time is up.
func (t *test) breakAll(ctx context.Context) {
	next, err := t.faults(ctx)
	if err != nil {
		t.result.Untested = append(t.result.Untested, err.Error())
		return
	}
	end := time.Now().Add(t.options.duration)
	for n := 0; loadclient.Pause(ctx, quiet); n++ {
		f, ok := next(n, time.Now().After(end))
		if !ok {
			return
		}
		if done := t.do(ctx, f); !done && ctx.Err() == nil {
			return
		}
	}
	t.result.Untested = append(t.result.Untested, "the run was ended before its time")
}

// faults returns what returns the next fault: as the schedule has it, or at random.
func (t *test) faults(ctx context.Context) (next func(n int, late bool) (plan.Fault, bool), err error) {
	if t.options.schedule != "" {
		faults, err := t.options.scheduled()
		for _, f := range faults {
			kind, _ := plan.KindOf(f.Kind) // it was parsed
			if err := t.target.Can(ctx, kind); err != nil {
				return nil, fmt.Errorf("the schedule has %s, which cannot be done: %w", f.Kind, err)
			}
		}
		return func(n int, _ bool) (plan.Fault, bool) {
			if n >= len(faults) {
				return plan.Fault{}, false
			}
			return faults[n], true
		}, err
	}
	var kinds []plan.Kind
	for _, kind := range plan.Kinds() {
		if len(t.options.faults) > 0 && !slices.Contains(t.options.faults, kind.Name) {
			continue
		}
		if err := t.target.Can(ctx, kind); err != nil {
			if len(t.options.faults) > 0 {
				return nil, fmt.Errorf("--faults has %s, which cannot be done: %w", kind.Name, err)
			}
			t.result.Skipped = append(t.result.Skipped, report.Skipped{What: kind.Name, Why: err.Error()})
			continue
		}
		kinds = append(kinds, kind)
	}
	impossible := plan.Impossible()
	for _, what := range slices.Sorted(maps.Keys(impossible)) {
		t.result.Skipped = append(t.result.Skipped, report.Skipped{What: what, Why: impossible[what]})
	}
	deck := plan.NewDeck(t.options.seed, kinds)
	if deck.Len() == 0 {
		return nil, errors.New("there is no fault that can be done here")
	}
	return func(n int, late bool) (plan.Fault, bool) {
		// The deck begins with one of each kind.
		if late && (t.options.duration > 0 || n >= len(kinds)) {
			for range len(kinds) - n {
				f, _ := deck.Draw()
				t.result.Skipped = append(t.result.Skipped, report.Skipped{What: f.Kind, Why: "--duration was over before its turn"})
			}
			return plan.Fault{}, false
		}
		return deck.Draw()
	}, nil
}

// do does one fault, undoes it whatever happens, and waits until the cluster is whole again. It reports whether that came
// about: more faults would say nothing about a cluster that is not.
func (t *test) do(ctx context.Context, f plan.Fault) bool {
	t.say(f.String())
	record := report.Fault{What: f.String(), Serving: f.Serving(), Begun: t.use.Now()}
	met, undo, err := t.begin(ctx, f)
	record.Met = met
	t.say(f.String(), met...)
	if err == nil {
		loadclient.Pause(ctx, f.Length)
	}
	undoing := context.WithoutCancel(ctx) // also after Ctrl-C
	if undo != nil {
		err = errors.Join(err, undo(undoing))
	}
	record.Undone = t.use.Now()
	if err != nil {
		record.Error = err.Error()
		t.result.Untested = append(t.result.Untested, fmt.Sprintf("%s: %v", f, err))
	}
	t.say("after " + f.String())
	healed := t.whole(ctx, t.options.maxHeal)
	switch {
	case healed == nil:
		record.Whole = t.use.Now()
	case ctx.Err() != nil: // nobody has waited for it
	default:
		t.result.Missed = append(t.result.Missed, fmt.Sprintf("%v after %s: %v", t.options.maxHeal, f, healed))
	}
	t.result.Faults = append(t.result.Faults, record)
	t.mu.Lock()
	t.past = append(t.past, record.String())
	t.mu.Unlock()
	return healed == nil && err == nil
}

// begin finds out whom a fault meets, and does it.
func (t *test) begin(ctx context.Context, f plan.Fault) (met []string, undo plan.Undo, err error) {
	class, name, named := f.Victims.Object()
	if !named {
		return t.target.Begin(ctx, f, t.someOwner())
	}
	asking, cancel := context.WithTimeout(ctx, t.options.maxHeal)
	defer cancel()
	owner, err := t.target.Census().OwnerOf(asking, class, name)
	if err != nil {
		return nil, nil, err
	}
	f.Victims = plan.Owner
	return t.target.Begin(ctx, f, owner)
}

// conclude reads what is left and compares it with the history.
func (t *test) conclude(ctx context.Context) {
	t.say(sayChecking)
	patience := readPatience
	if faults := t.result.Faults; len(faults) > 0 && faults[len(faults)-1].Whole == 0 {
		patience = hopeless
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	t.result.Check(ctx, t.use, t.workloads)
	t.checkDatabases(ctx)
	t.mu.Lock()
	t.result.Samples = slices.DeleteFunc(slices.Clone(t.samples), func(s report.Sample) bool { return s.At > t.result.Length })
	t.mu.Unlock()
	t.result.CheckGaps(t.use.History(), t.options.maxGap)
	t.result.Decide()
}
