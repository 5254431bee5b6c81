package chaos

import (
	"cmp"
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
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/tui"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	formTimeout   = 2 * time.Minute  // for the nodes to form a cluster
	readTimeout   = 3 * time.Minute  // for each final check
	shortTimeout  = 15 * time.Second // used in place of the longer timeouts after a failed recovery or Ctrl-C
	faultInterval = time.Second / 2  // pause before each fault
	sampleEvery   = 500 * time.Millisecond
)

// restoreFault is the first word of the report's entry for --restore-nodes.
const restoreFault = "restore"

type runner struct {
	options   *options
	target    targetCluster
	workloads []workload.Workload
	load      *workload.Run
	result    *report.Result
	view      progressView

	mu         sync.Mutex // guards the following fields
	samples    []report.ShardOwnersSample
	phase      string   // current phase, for display
	affected   []string // nodes affected by the current fault
	past       []string // completed faults
	violations []string // violations found so far
}

// run performs a chaos run and writes its report.
func run(ctx context.Context, p Program, o *options, out, progress io.Writer) error {
	if err := os.MkdirAll(o.output, 0o755); err != nil { // fail before the run, not after it
		return fmt.Errorf("--output: %w", err)
	}
	work, err := local.NewWorkdir()
	if err != nil {
		return err
	}
	defer work.Close() //nolint:errcheck // the next run cleans up
	dir := work.Path
	t, err := runIn(ctx, dir, p, o, progress)
	if err != nil {
		return err
	}
	history := t.load.History()
	printErr := t.result.WriteText(out, history)
	if err := errors.Join(printErr, writeArtifacts(o.output, dir, t.result, t.workloads, history, o.keepData)); err != nil {
		return err
	}
	return verdict(t.result)
}

// runIn performs a chaos run with the nodes' files in dir.
func runIn(ctx context.Context, dir string, p Program, o *options, progress io.Writer) (*runner, error) {
	if o.seed == 0 {
		var seed [4]byte
		rand.Read(seed[:]) // never fails
		o.seed = uint64(binary.BigEndian.Uint32(seed[:])) + 1
	}
	cluster, err := openTarget(ctx, o, dir, progress)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(progress, "seed %d: %s\n", o.seed, cluster) //nolint:errcheck // progress output is best effort
	t := &runner{options: o, target: cluster, workloads: o.chosen(p.Workloads)}
	t.result = report.New(fmt.Sprint(cluster), o.seed)
	t.result.Flags = o.given
	playing, interrupt := context.WithCancel(ctx)
	defer interrupt()
	t.view = openView(o.view, progress, interrupt)
	t.view.Show(tui.State{Title: t.result.Target, Phase: "waiting for the nodes to form a cluster"})
	t.execute(playing)
	if err := t.view.Close(); err != nil {
		fmt.Fprintf(progress, "close the progress display: %v\n", err) //nolint:errcheck // progress output is best effort
	}
	t.saveMetrics(context.WithoutCancel(ctx), "end")
	if err := cluster.Close(); err != nil {
		t.result.Exceeded = append(t.result.Exceeded, err.Error())
		t.result.Decide()
	}
	return t, nil
}

func verdict(r *report.Result) error {
	if r.Verdict == report.Passed {
		return nil
	}
	return &verdictError{r.Verdict}
}

// execute runs the workloads, injects the faults and fills in the result.
func (r *runner) execute(ctx context.Context) {
	r.load = workload.NewRun(workload.Config{
		Workloads: r.workloads, Clients: r.options.clients, Every: r.options.every, Timeout: r.options.timeout, Seed: r.options.seed,
		Endpoints: r.target.Endpoints,
	})
	if err := r.waitHealthy(ctx, formTimeout); err != nil {
		r.result.Untested = append(r.result.Untested, "the cluster did not form: "+err.Error())
		r.result.Decide()
		return
	}
	if err := r.writeData(ctx); err != nil {
		r.result.Untested = append(r.result.Untested, "the data of --data-mb could not be stored: "+err.Error())
		r.result.Decide()
		return
	}
	if owners, _ := r.target.Monitor().Owners(ctx); len(owners) > 0 {
		r.result.Shards = len(owners)
	} else {
		r.result.Skipped = append(r.result.Skipped, report.SkippedItem{
			What: "owners and --max-gap",
			Why:  "shard owners are unknown: owner faults hit any node, and outages are not checked",
		})
	}
	using, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var users sync.WaitGroup
	users.Go(func() { r.load.RunClients(using) })
	users.Go(func() { r.checkLive(using) })
	watching, unwatch := context.WithCancel(context.WithoutCancel(ctx))
	var watcher sync.WaitGroup
	watcher.Go(func() { r.sampleOwners(watching) })
	watcher.Go(func() { r.showProgress(watching) })
	defer watcher.Wait()
	defer unwatch()
	r.injectAll(ctx)
	r.setPhase("quiet")
	retry.Sleep(ctx, faultInterval)
	stop()
	users.Wait()
	r.restore(ctx)
	r.conclude(context.WithoutCancel(ctx))
}

// restore replaces a local cluster with one that starts from its backup, if --restore-nodes is set. The
// final reads then show whether the backup has every acknowledged write. It is reported as a fault.
func (r *runner) restore(ctx context.Context) {
	o := r.options.cluster
	started, ok := r.target.(*local.Cluster)
	if !ok || o.restoreNodes == 0 {
		return
	}
	r.setPhase("restore")
	record, shards := report.Fault{Start: r.load.Now()}, cmp.Or(o.restoreShards, o.shards)
	base, during, err := started.Restore(ctx, o.restoreNodes, shards)
	record.What = fmt.Sprintf("%s into %d nodes and %d shards%s, from backup %s, which took %v", restoreFault, o.restoreNodes, shards,
		map[bool]string{true: " during splits"}[during], base.ID, base.Finished.Sub(base.Started).Round(time.Millisecond))
	if record.Undone = r.load.Now(); err == nil {
		record.Recovered = record.Undone
	} else {
		record.Error = err.Error()
		r.result.Exceeded = append(r.result.Exceeded, "the restore failed: "+err.Error())
	}
	r.result.Faults = append(r.result.Faults, record)
}

// waitHealthy waits until the cluster is healthy or the timeout expires. If ctx is canceled, it
// keeps waiting for at most shortTimeout.
func (r *runner) waitHealthy(ctx context.Context, timeout time.Duration) error {
	waiting, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(shortTimeout, cancel) })()
	return r.target.WaitHealthy(waiting)
}

// injectAll injects one fault at a time until the schedule or the duration ends.
func (r *runner) injectAll(ctx context.Context) {
	next, err := r.faults(ctx)
	if err != nil {
		r.result.Untested = append(r.result.Untested, err.Error())
		return
	}
	end := time.Now().Add(r.options.duration)
	for n := 0; retry.Sleep(ctx, faultInterval); n++ {
		f, ok := next(n, time.Now().After(end))
		if !ok {
			return
		}
		if done := r.runFault(ctx, f); !done && ctx.Err() == nil {
			return
		}
	}
	r.result.Untested = append(r.result.Untested, "the run was interrupted")
}

// faults returns a function that produces the nth fault, from the schedule file or at random. The
// function's late argument reports whether --duration has passed.
func (r *runner) faults(ctx context.Context) (next func(n int, late bool) (plan.Fault, bool), err error) {
	if r.options.schedule != "" {
		faults, err := r.options.scheduled()
		for _, f := range faults {
			kind, _ := plan.KindOf(f.Kind) // validated by Parse
			if err := r.target.Supports(ctx, kind); err != nil {
				return nil, fmt.Errorf("cannot inject scheduled fault %s: %w", f.Kind, err)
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
		if len(r.options.faults) > 0 && !slices.Contains(r.options.faults, kind.Name) {
			continue
		}
		if len(r.options.faults) == 0 && kind.OnRequest() {
			r.result.Skipped = append(r.result.Skipped, report.SkippedItem{What: kind.Name, Why: "runs only if --faults names it"})
			continue
		}
		if err := r.target.Supports(ctx, kind); err != nil {
			if len(r.options.faults) > 0 {
				return nil, fmt.Errorf("--faults: cannot inject %s: %w", kind.Name, err)
			}
			r.result.Skipped = append(r.result.Skipped, report.SkippedItem{What: kind.Name, Why: err.Error()})
			continue
		}
		kinds = append(kinds, kind)
	}
	impossible := plan.Unsupported()
	for _, what := range slices.Sorted(maps.Keys(impossible)) {
		r.result.Skipped = append(r.result.Skipped, report.SkippedItem{What: what, Why: impossible[what]})
	}
	generator := plan.NewGenerator(r.options.seed, kinds)
	if generator.Len() == 0 {
		return nil, errors.New("this cluster supports no kind of fault")
	}
	return func(n int, late bool) (plan.Fault, bool) {
		// The first len(kinds) faults cover each kind once. With --duration 0, run exactly those.
		if late && (r.options.duration > 0 || n >= len(kinds)) {
			for range len(kinds) - n {
				f, _ := generator.Next()
				r.result.Skipped = append(r.result.Skipped, report.SkippedItem{What: f.Kind, Why: "not reached within --duration"})
			}
			return plan.Fault{}, false
		}
		return generator.Next()
	}, nil
}

// runFault injects a fault, undoes it, and waits for recovery. The undo runs even after an error.
// runFault returns false if any step failed, in which case no further faults should be injected.
func (r *runner) runFault(ctx context.Context, f plan.Fault) bool {
	r.setPhase(f.String())
	record := report.Fault{What: f.String(), Serving: f.Serving(), Start: r.load.Now()}
	affected, undo, err := r.inject(ctx, f)
	record.Nodes = affected
	r.setPhase(f.String(), affected...)
	if err == nil {
		retry.Sleep(ctx, f.Length)
	}
	undoing := context.WithoutCancel(ctx) // undo the fault even after Ctrl-C
	if undo != nil {
		err = errors.Join(err, undo(undoing))
	}
	record.Undone = r.load.Now()
	if err != nil {
		record.Error = err.Error()
		r.result.Untested = append(r.result.Untested, fmt.Sprintf("%s: %v", f, err))
	}
	r.setPhase("after " + f.String())
	healed := r.waitHealthy(ctx, r.options.maxHeal)
	switch {
	case healed == nil:
		record.Recovered = r.load.Now()
	case ctx.Err() != nil: // the run was interrupted, so the cluster did not get the full --max-heal
	default:
		r.result.Exceeded = append(r.result.Exceeded, fmt.Sprintf("%v after %s: %v", r.options.maxHeal, f, healed))
	}
	r.result.Faults = append(r.result.Faults, record)
	r.mu.Lock()
	r.past = append(r.past, record.String())
	r.mu.Unlock()
	return healed == nil && err == nil
}

func (r *runner) inject(ctx context.Context, f plan.Fault) (affected []string, undo plan.Undo, err error) {
	class, name, named := f.Victims.Object()
	if !named {
		return r.target.Inject(ctx, f, r.someOwner())
	}
	asking, cancel := context.WithTimeout(ctx, r.options.maxHeal)
	defer cancel()
	owner, err := r.target.Monitor().OwnerOf(asking, class, name)
	if err != nil {
		return nil, nil, err
	}
	f.Victims = plan.Owner
	return r.target.Inject(ctx, f, owner)
}

// conclude reads the final state and checks the history.
func (r *runner) conclude(ctx context.Context) {
	r.setPhase(phaseChecking)
	timeout := readTimeout
	if faults := r.result.Faults; len(faults) > 0 && faults[len(faults)-1].Recovered == 0 {
		timeout = shortTimeout
	}
	checks := []func(context.Context){func(ctx context.Context) { r.result.Check(ctx, r.load, r.workloads) }, r.checkData, r.checkDatabases}
	if _, started := r.target.(*local.Cluster); started && timeout == readTimeout {
		checks = append(checks, r.compareReplicas)
	}
	for _, check := range checks {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		check(ctx)
		cancel()
	}
	r.mu.Lock()
	r.result.Samples = slices.DeleteFunc(slices.Clone(r.samples), func(s report.ShardOwnersSample) bool { return s.At > r.result.Length })
	r.mu.Unlock()
	r.result.CheckOutages(r.load.History(), r.options.maxGap)
	r.result.Decide()
}

// checkDatabases checks and compares the replicas of all SQL databases, on local clusters only.
func (r *runner) checkDatabases(ctx context.Context) {
	started, ok := r.target.(*local.Cluster)
	if !ok {
		return
	}
	found, err := started.CheckDatabases(ctx)
	if err != nil {
		r.result.Skipped = append(r.result.Skipped, report.SkippedItem{What: "SQL database check", Why: err.Error()})
	}
	r.result.Anomalies = append(r.result.Anomalies, found...)
}
