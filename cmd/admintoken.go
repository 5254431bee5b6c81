package cmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// adminTokenPrefix lets secret scanners recognize a generated token.
const adminTokenPrefix = "hfadmin_"

func newAdminTokenCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "admin-token NAME",
		Short: "Create a named admin token with roles",
		Long: `Print a new random admin token, and append its name, roles and hash to the file that nodes
read with --admin-tokens-file. The token cannot be shown again. To revoke it, delete its line.

  read     view the state of the cluster; included in the other roles
  operate  drain, decommission, recover and otherwise change the cluster
  data     read and write the data of objects: SQL, backups, logs of scripts and profiles

Deploying JavaScript needs both operate and data.`,
		Example: `  holdfast admin-token alice --role operate --tokens-file admin.tokens > alice.token
  holdfast status --admin-token-file alice.token`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return command.Usage(errors.New("admin-token needs one argument: the name under which the audit log lists its holder"))
			}
			return nil
		},
	}
	roles := cmd.Flags().String("role", "read", "comma-separated roles: read, operate, data")
	path := cmd.Flags().String("tokens-file", "", "file to append to, created if necessary")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if *path == "" {
			return command.Usage(errors.New("--tokens-file is required"))
		}
		role, err := admin.ParseRole(*roles)
		if err != nil {
			return command.Usage(fmt.Errorf("--role: %w", err))
		}
		token := adminTokenPrefix + rand.Text()
		line, err := admin.TokenLine(args[0], role, token)
		if err != nil {
			return command.Usage(err)
		}
		if err := appendTokenLine(*path, line); err != nil {
			return fmt.Errorf("--tokens-file: %w", err)
		}
		_, err = fmt.Fprintln(s.Stdout, token)
		return err
	}
	return cmd
}

// appendTokenLine appends to a list of admin tokens. It leaves any other kind of file unchanged.
func appendTokenLine(path, line string) error {
	existing, err := command.ReadSecret(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := admin.ParseTokens(string(existing)); err != nil {
		return err
	}
	return appendLine(path, line)
}
