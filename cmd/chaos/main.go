package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/builtin"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/local"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/netfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

// Program describes a chaos testing binary. The same binary runs the nodes of a local cluster.
type Program struct {
	cmd.Program

	// Workloads generate the load and check the results. If nil, the built-in [Workloads] are used.
	Workloads []workload.Workload
}

// Workloads returns the built-in workloads. A run skips a workload if the nodes lack a class that it needs.
func Workloads() []workload.Workload { return builtin.Workloads() }

const defaultName = "holdfast-chaos"

// Main runs the command line and exits. The exit code is 0 if all guarantees held, 1 if one was
// violated, 2 if a time limit was exceeded, and 3 if the run was inconclusive.
func Main(p Program) {
	p.Name = cmp.Or(p.Name, defaultName)
	if p.Workloads == nil {
		p.Workloads = Workloads()
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	if !netfault.Isolated() { // the isolated child receives each Ctrl-C twice, from the terminal and from its parent
		context.AfterFunc(ctx, stop) // a second signal kills the process
	}
	if len(os.Args) > 1 && os.Args[1] == nodeCommand {
		os.Exit(runNode(ctx, p))
	}
	// Faults must be undone even if the terminal closes, so SIGPIPE and SIGHUP must not be fatal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	if !signal.Ignored(syscall.SIGHUP) {
		ctx, _ = signal.NotifyContext(ctx, syscall.SIGHUP) // the handler stays installed until the process exits
	}
	if netfault.Isolated() {
		os.Exit(isolatedExitOffset + int(execute(ctx, p)))
	}
	debug.SetTraceback("crash") // a panic normally exits with 2, which would be mistaken for a verdict
	os.Exit(int(execute(ctx, p)))
}

// isolatedExitOffset is added to the exit code of the child process that runs in the namespaces. The
// parent can then tell a verdict from a panic, which exits with code 2.
const isolatedExitOffset = 10

// verdictError carries the verdict of a run that has already printed its report.
type verdictError struct{ verdict report.Verdict }

// Error implements error.
func (e *verdictError) Error() string { return e.verdict.String() }

func execute(ctx context.Context, p Program) report.Verdict {
	err := newCommand(p).ExecuteContext(ctx)
	if verdictErr, ok := errors.AsType[*verdictError](err); ok {
		return verdictErr.verdict
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", p.Name, err)
		return report.Inconclusive
	}
	return report.Passed
}

func newCommand(p Program) *cobra.Command {
	o := defaultOptions()
	o.cluster.auth = p.Auth
	root := &cobra.Command{
		Use:   p.Name,
		Short: "Inject faults into a cluster and check its guarantees",
		Long: `Inject faults into a cluster and check its guarantees.

By default, this starts three local nodes, runs clients against them, and injects random faults such
as crashes, pauses and partitions. It then checks the clients' history against the final state and
writes chaos-report/report.html.

With --commands or --kubernetes it tests an existing cluster. Every fault is undone.

Exit codes: 0 all guarantees held, 1 a guarantee was violated, 2 an availability limit was exceeded,
3 inconclusive.`,
		Args:          cobra.NoArgs,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := o.validate(p); err != nil {
				return err
			}
			o.given = givenFlags(c.Flags())
			return isolated(o.useNamespaces(), func() error { return run(c.Context(), p, o, c.OutOrStdout(), c.ErrOrStderr()) })
		},
	}
	o.add(root)
	root.AddCommand(newFaultsCommand(), newCheckCommand(p), newReplayCommand(p), newUndoCommand(), newInsideCommand())
	root.AddCommand(injectedBugCommands(p)...)
	return root
}

// isolated calls do. If wanted is set and Linux namespaces are available, it instead re-executes
// the program in new namespaces. The child process then calls do, and isolated returns its verdict.
func isolated(wanted bool, do func() error) error {
	if netfault.Isolated() {
		return do()
	}
	local.Sweep(os.Stderr)
	if !wanted {
		return do()
	}
	code, err := netfault.Isolate()
	switch verdict := report.Verdict(code - isolatedExitOffset); {
	case err != nil:
		fmt.Fprintf(os.Stderr, "network namespaces are unavailable (%v); using loopback\n", err)
		return do()
	case verdict == report.Passed:
		return nil
	case verdict < report.Passed || verdict > report.Inconclusive:
		return errors.New("the run crashed, or was killed, before it had a verdict")
	default:
		return &verdictError{verdict}
	}
}
