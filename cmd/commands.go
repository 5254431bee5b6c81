package cmd

import (
	"github.com/spf13/cobra"
)

// operatorCommands returns the commands that ask a node or a cluster.
func operatorCommands(s IOStreams) []*cobra.Command {
	return []*cobra.Command{
		newStatusCommand(s), newMembersCommand(s), newShardsCommand(s), newHealthCommand(s), newDrainCommand(s),
		newDecommissionCommand(s), newRecommissionCommand(s), newScaleDownCommand(s),
		newUnquarantineCommand(s), newClearKeysCommand(s), newClassesCommand(s), newCheckCommand(s), newSQLCommand(s),
	}
}
