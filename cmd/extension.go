package cmd

import (
	"context"

	"github.com/spf13/cobra"
)

// Operator asks one node where it serves operators, and prints what came of it.
type Operator = adminClient

// OperatorCommand completes a command of an extension that asks a node: it gets the flags by which
// all such commands know the node and its token, and run gets that node.
func OperatorCommand(s IOStreams, c *cobra.Command, run func(ctx context.Context, node *Operator, args []string) error) *cobra.Command {
	return operatorCommand(s, c, run)
}
