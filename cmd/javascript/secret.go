package javascript

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/secrets"
)

func newSecretCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "secret",
		Short: "Manage the secrets of a deployed project",
		Long: `Secrets are variables in env that are not part of the project or its bundle. The cluster
stores them encrypted with a key derived from the cluster key.`,
	}
	c.AddCommand(newSecretPutCommand(s), newSecretListCommand(s), newSecretDeleteCommand(s))
	return c
}

func newSecretPutCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "put NAME",
		Short: "Set a secret from standard input",
		Long: `Set a secret from standard input, without the trailing newline. Objects and Workers are
reloaded with the new value, as in a deployment.`,
		Example: "  holdfast secret put API_TOKEN < token.txt",
		Args:    secretNameArg,
	}
	return projectCommand(s, c, func(ctx context.Context, p *projectClient, args []string) error {
		value, err := readSecret(s.Stdin)
		if err != nil {
			return err
		}
		return p.changeSecret(ctx, http.MethodPut, args[0], value, "is set")
	})
}

func newSecretDeleteCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{Use: "delete NAME", Short: "Delete a secret", Args: secretNameArg}
	return projectCommand(s, c, func(ctx context.Context, p *projectClient, args []string) error {
		return p.changeSecret(ctx, http.MethodDelete, args[0], nil, "is deleted")
	})
}

func newSecretListCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the names of the secrets", Args: command.NoArgs}
	return projectCommand(s, c, func(ctx context.Context, p *projectClient, _ []string) error {
		var names []string
		if err := p.call(ctx, http.MethodGet, "/secrets", nil, &names); err != nil {
			return err
		}
		return p.node.Print(names, func(w io.Writer) error {
			for _, name := range names {
				if _, err := fmt.Fprintln(w, name); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

func secretNameArg(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return command.Usage(fmt.Errorf("want one secret NAME, got %q", args))
	}
	return nil
}

func readSecret(in io.Reader) ([]byte, error) {
	if in == nil {
		return nil, errors.New("there is no standard input to read the secret from")
	}
	value, err := io.ReadAll(io.LimitReader(in, secrets.MaxBytes+2))
	if err != nil {
		return nil, fmt.Errorf("read the secret from standard input: %w", err)
	}
	text := strings.TrimSuffix(strings.TrimSuffix(string(value), "\n"), "\r")
	if text == "" {
		return nil, errors.New("standard input is empty; to remove a secret, use 'holdfast secret delete'")
	}
	return []byte(text), nil
}
