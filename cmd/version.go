package cmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

func newVersionCommand(s IOStreams, p Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Say which version this is",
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
