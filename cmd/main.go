package cmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

// Exit codes: a mistake on the command line can be told from a node that failed,
// and a cluster that is not well from a question that failed.
const (
	exitFailure  = 1
	exitUsage    = 2
	exitDegraded = 3
)

// Program is a binary that runs nodes with classes of its own. All else it has from
// here: flags, environment variables, signals, health, and the operators' commands, so
// that images, charts and scripts for holdfast work with it as they are.
type Program struct {
	Name    string // of the binary, as help names it; "": holdfast
	Classes map[string]actor.Class
	Version string // of the release; "": what Go has recorded
	// Extend adds what not every program carries, as JavaScript by package cmd/script. It is
	// called for each command line. nil: nothing.
	Extend func(Program, IOStreams) Extension
}

// Extension is a part of a program that has commands and flags of its own.
type Extension interface {
	// Commands returns those that the program has besides its own.
	Commands() []*cobra.Command
	// AddFlags adds flags to a command that runs a node. Each has its environment
	// variable, as the others.
	AddFlags(flags *pflag.FlagSet)
	// Configure changes a node's configuration before it starts, as the flags say. What
	// it returns gets the node; nil: there is nothing to do.
	Configure(config *holdfast.Config) (Attachment, error)
}

// Attachment is what an extension runs on a node.
type Attachment interface {
	// Attach is called once, when the node is up. After an error the node stops.
	Attach(ctx context.Context, node *holdfast.Node) error
	// Close is called when the node has stopped, or has not started.
	Close()
}

// Main runs the command line of the process, and ends it. Exit codes are 1 for a failure,
// 2 for a mistake on the command line, and 3 if a cluster that was asked for is degraded.
func Main(p Program) {
	keepToOneself()
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		<-signals
		// From here on signals have their default effect again: a second one ends
		// the process at once, however long a graceful stop takes.
		signal.Stop(signals)
		cancel(errors.New("told to stop"))
	}()
	os.Exit(Run(ctx, p, os.Args[1:], IOStreams{
		LookupEnv: os.LookupEnv,
		Stdin:     os.Stdin,
		Stdout:    os.Stdout,
		Stderr:    os.Stderr,
		Die:       func() { os.Exit(exitFailure) },
	}))
}

func (p Program) build() holdfast.BuildInfo {
	b := holdfast.ReadBuildInfo()
	b.Version = cmp.Or(p.Version, b.Version)
	return b
}

// IOStreams are what a command has of its process.
type IOStreams = command.IOStreams

// Run runs one command line and returns the exit code, see Main. A node that it starts
// stops gracefully when ctx ends.
func Run(ctx context.Context, p Program, args []string, s IOStreams) int {
	p.Name = cmp.Or(p.Name, ownName)
	root := newRootCommand(s, p)
	root.SetArgs(args)
	root.SetOut(s.Stdout)
	root.SetErr(s.Stderr)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	root.PrintErrf("%s: %v\n", p.Name, err)
	if _, usage := errors.AsType[*command.UsageError](err); usage {
		root.PrintErrf("Run '%s --help' for the flags.\n", p.Name)
		return exitUsage
	}
	if errors.Is(err, errDegraded) {
		return exitDegraded
	}
	return exitFailure
}

func newRootCommand(s IOStreams, p Program) *cobra.Command {
	root := newServeCommand(s, p)
	root.Use = ownName
	root.Short = "Serve durable objects"
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SuggestionsMinimumDistance = 2
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return command.Usage(err) })
	root.AddCommand(newServeCommand(s, p), newMakeSecretCommand(s), newNewCommand(s, p), newVersionCommand(s, p))
	root.AddCommand(operatorCommands(s)...)
	if p.Extend != nil {
		root.AddCommand(p.Extend(p, s).Commands()...)
	}
	rename(root, p.Name)
	return root
}

// ownName is what the help of all commands calls the binary.
const ownName = "holdfast"

// rename has the help of a command, and of those below it, call the binary by its name.
func rename(cmd *cobra.Command, name string) {
	for _, text := range []*string{&cmd.Use, &cmd.Short, &cmd.Long, &cmd.Example} {
		words := strings.NewReplacer(ownName+" ", name+" ", "'"+ownName+"'", "'"+name+"'")
		if *text = words.Replace(*text); *text == ownName {
			*text = name
		}
	}
	for _, below := range cmd.Commands() {
		rename(below, name)
	}
}
