package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.opentelemetry.io/otel/trace"
	_ "golang.org/x/crypto/x509roots/fallback" // CA roots for systems that have none, such as the container image

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

// Exit codes; see Main.
const (
	exitFailure  = 1
	exitUsage    = 2
	exitNegative = 3
)

// Program describes a server binary with its own classes. It has the same flags, environment
// variables and admin commands as holdfast, so the Helm chart and scripts work with it unchanged.
type Program struct {
	Name    string // shown in help texts; default "holdfast"
	Classes map[string]actor.Class
	Version string // default: the module version
	// Auth is the default of --auth, such as "guests" or "guests,jwt".
	Auth string
	// Rules holds the authorization rules as JSON, usually from an embedded file. --auth-rules replaces them.
	Rules string
	// Routes, if set, adds HTTP routes to the public listener; see holdfast.HTTPConfig.Routes.
	Routes func(node *holdfast.Node, mux *http.ServeMux)
	// Authenticator, if set, identifies clients. The default of --auth then includes custom, as any value must.
	Authenticator holdfast.Authenticator
	// Middleware, if set, wraps the handler of the public listener; see holdfast.HTTPConfig.Middleware.
	Middleware func(next http.Handler) http.Handler
	// TracerProvider, if set, receives the node's spans in place of the provider that the OTEL_*
	// environment variables describe. The program must shut it down, so it should use Run instead of Main.
	TracerProvider trace.TracerProvider
	// Configure, if set, changes the configuration that the flags describe, before any extension does.
	Configure func(*holdfast.Config)
	// Extend, if set, adds commands and flags to the program. It may be called more than once. For
	// JavaScript support, set it to javascript.Extend from package cmd/javascript.
	Extend func(Program, IOStreams) Extension
}

// Extension adds commands, flags and behavior to a Program.
type Extension interface {
	// Commands returns the additional commands. The help lists each under its GroupID, if it has one.
	// A command replaces the built-in one of the same name.
	Commands() []*cobra.Command
	// AddFlags adds flags to the serve command. Each can also be set by an environment variable.
	AddFlags(flags *pflag.FlagSet)
	// Configure modifies the node's configuration before the node starts. It may return a nil RunningExtension.
	Configure(config *holdfast.Config) (RunningExtension, error)
}

// RunningExtension is the part of an Extension that runs alongside a node.
type RunningExtension interface {
	// Attach is called once, after the node has started. If it returns an error, the node stops.
	Attach(ctx context.Context, node *holdfast.Node) error
	// Close is called after the node has stopped or failed to start.
	Close()
}

// Main runs the command line in os.Args and exits. The exit code is 1 for a failure, 2 for a usage
// error, and 3 if the status command finds the cluster degraded or 'rules explain' a request denied.
// Unless GOGC is set, Main adapts the garbage collector to the load.
func Main(p Program) {
	restrictUmask()
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		<-signals
		// Restore the default handling, so that a second signal ends the process immediately.
		signal.Stop(signals)
		cancel(errors.New("received a stop signal"))
	}()
	stopTuner := func() {}
	if os.Getenv("GOGC") == "" {
		stopTuner = tuneGC()
	}
	code := Run(ctx, p, os.Args[1:], IOStreams{
		LookupEnv: os.LookupEnv,
		Stdin:     os.Stdin,
		Stdout:    os.Stdout,
		Stderr:    os.Stderr,
		Die:       func() { os.Exit(exitFailure) },
	})
	stopTuner()
	os.Exit(code)
}

func (p Program) build() holdfast.BuildInfo {
	b := holdfast.ReadBuildInfo()
	b.Version = cmp.Or(p.Version, b.Version)
	return b
}

// IOStreams gives [Run] its environment and standard streams. All fields except Stdin are required.
type IOStreams struct {
	LookupEnv func(name string) (string, bool)
	Stdin     io.Reader
	Stdout    io.Writer // results
	Stderr    io.Writer // logs and errors
	Die       func()    // must exit the process immediately; called, for example, after a fatal disk error
}

// Run runs one command line and returns its exit code; see [Main]. Canceling ctx shuts a running
// node down gracefully.
func Run(ctx context.Context, p Program, args []string, s IOStreams) int {
	p.Name = cmp.Or(p.Name, defaultName)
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
		root.PrintErrf("Run '%s --help' for usage.\n", p.Name)
		return exitUsage
	}
	if errors.Is(err, errDegraded) || errors.Is(err, errDenied) {
		return exitNegative
	}
	return exitFailure
}

func newRootCommand(s IOStreams, p Program) *cobra.Command {
	root := newServeCommand(s, p)
	root.Use = defaultName
	root.Short = "Serve durable objects"
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SuggestionsMinimumDistance = 2
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return command.Usage(err) })
	addGroup(root, "Running a node", newServeCommand(s, p), newDevCommand(s), newNewCommand(s, p), newTypesCommand(s, p))
	addGroup(root, "Cluster state",
		newStatusCommand(s), newMembersCommand(s), newShardsCommand(s), newHealthCommand(s), newCheckCommand(s), newVerifyCommand(s))
	addGroup(root, "Cluster changes",
		newDrainCommand(s), newDecommissionCommand(s), newRecommissionCommand(s), newScaleDownCommand(s), newScalerCommand(s),
		newRecoverCommand(s))
	addGroup(root, "Objects", newObjectsCommand(s), newCallsCommand(s), newTopCommand(s), newClassesCommand(s), newSQLCommand(s))
	addGroup(root, "Backups", newBackupCommand(s), newRestoreCommand(s))
	addGroup(root, "Credentials",
		newTokenCommand(s), newAPIKeyCommand(s), newRevokeCommand(s), newRulesCommand(s, p),
		newAdminTokenCommand(s), newMakeSecretCommand(s))
	root.AddCommand(newVersionCommand(s, p))
	if p.Extend != nil {
		for _, extra := range p.Extend(p, s).Commands() {
			for _, builtIn := range root.Commands() {
				if builtIn.Name() == extra.Name() {
					extra.GroupID = builtIn.GroupID
					root.RemoveCommand(builtIn)
				}
			}
			addGroup(root, extra.GroupID, extra)
		}
	}
	root.SetUsageFunc(writeUsage)
	setProgramName(root, p.Name)
	return root
}

const defaultName = "holdfast"

// setProgramName replaces defaultName in the help of cmd and its subcommands.
func setProgramName(cmd *cobra.Command, name string) {
	for _, text := range []*string{&cmd.Use, &cmd.Short, &cmd.Long, &cmd.Example} {
		words := strings.NewReplacer(defaultName+" ", name+" ", "'"+defaultName+"'", "'"+name+"'")
		if *text = words.Replace(*text); *text == defaultName {
			*text = name
		}
	}
	for _, sub := range cmd.Commands() {
		setProgramName(sub, name)
	}
}

func newVersionCommand(s IOStreams, p Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  command.NoArgs,
	}
	output := command.AddOutput(cmd.Flags())
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := output.Validate(); err != nil {
			return command.Usage(err)
		}
		if output.JSON() {
			return command.WriteJSON(s.Stdout, p.build())
		}
		_, err := fmt.Fprintln(s.Stdout, p.Name, p.build())
		return err
	}
	return cmd
}
