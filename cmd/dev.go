package cmd

import (
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
)

// newDevCommand returns the dev command for Go programs. The JavaScript extension replaces it with one
// that also runs Wrangler projects.
func newDevCommand(s IOStreams) *cobra.Command {
	options := devserver.Options{Nodes: 1, HTTPAddr: devserver.DefaultHTTPAddr, Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr}
	cmd := &cobra.Command{
		Use:   "dev [DIR]",
		Short: "Run a Go program locally and rebuild it on every change",
		Long: `Run the main package in DIR, by default the current directory, on this machine. To try a
failover, enter a node's number to kill it, and again to restart it.

` + devserver.GoHelp,
		Example: `  holdfast dev --nodes 3
  holdfast dev ./server -- --idle-timeout 10s`,
		RunE: func(cmd *cobra.Command, args []string) error {
			dirs, flags := command.SplitAtDash(cmd, args)
			if len(dirs) > 1 {
				return command.Usage(errors.New("dev accepts at most one directory"))
			}
			return devserver.RunGo(cmd.Context(), options, append(dirs, ".")[0], flags)
		},
	}
	options.AddFlags(cmd.Flags())
	return cmd
}

// exitWithSupervisor ends the process when the dev or demo command that has started it dies, however it
// dies. A read cannot be canceled, so the goroutine runs until the process exits.
func exitWithSupervisor(s IOStreams) {
	if _, supervised := s.LookupEnv(devserver.SupervisedVariable); supervised && s.Stdin != nil {
		go func() {
			_, _ = io.Copy(io.Discard, s.Stdin) // an error also means that the supervisor is gone
			s.Die()
		}()
	}
}
