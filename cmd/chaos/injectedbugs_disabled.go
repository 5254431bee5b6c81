//go:build !faults

package chaos

import "github.com/spf13/cobra"

// injectedBugCommands returns nil: injected bugs need the build tag faults.
func injectedBugCommands(Program) []*cobra.Command { return nil }
