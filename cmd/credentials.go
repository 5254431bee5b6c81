package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/transport/auth"
)

func newTokenCommand(s IOStreams) *cobra.Command {
	var secretFile string
	var claims []string
	var request auth.TokenRequest
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Print a signed token for development",
		Long: `Print a JSON Web Token that a node with the same --auth-secret-file accepts. In production, your
backend or identity provider issues the tokens.`,
		Example: `  holdfast token --secret-file jwt.secret --subject alice
  holdfast token --secret-file jwt.secret --subject bob --ttl 5m --claim team=red --claim 'roles=["editor"]'`,
		Args: command.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if secretFile == "" || request.Subject == "" || request.Lifetime < time.Second {
				return command.Usage(errors.New("token needs --secret-file, --subject and a --ttl of at least 1s"))
			}
			var err error
			if request.Claims, err = parseClaims(claims); err != nil {
				return command.Usage(err)
			}
			secret, err := command.ReadSecret(secretFile)
			if err != nil {
				return fmt.Errorf("--secret-file: %w", err)
			}
			token, err := auth.SignToken(string(secret), request)
			if err != nil {
				return fmt.Errorf("--secret-file: %w", err)
			}
			_, err = fmt.Fprintln(s.Stdout, token)
			return err
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&secretFile, "secret-file", "", "the node's --auth-secret-file")
	flags.StringVar(&request.Subject, "subject", "", "the user, such as alice")
	flags.DurationVar(&request.Lifetime, "ttl", time.Hour, "how long the token is valid")
	flags.StringArrayVar(&claims, "claim", nil, "a further claim, NAME=VALUE; a value that is not JSON is a string")
	flags.StringVar(&request.Issuer, "issuer", auth.DefaultIssuer, "the node's --auth-issuer")
	flags.StringVar(&request.Audience, "audience", auth.DefaultIssuer, "the node's --auth-audience")
	return cmd
}

func parseClaims(texts []string) (map[string]any, error) {
	claims := make(map[string]any, len(texts))
	for _, text := range texts {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("--claim is %q: want NAME=VALUE", text)
		}
		var decoded any = value
		if json.Valid([]byte(value)) {
			decoder := json.NewDecoder(strings.NewReader(value))
			decoder.UseNumber()
			_ = decoder.Decode(&decoded) // the value is valid
		}
		claims[name] = decoded
	}
	return claims, nil
}

// namedArgument accepts exactly one argument, which its error describes.
func namedArgument(description string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return command.Usage(fmt.Errorf("%s takes one argument, %s; got %d", cmd.Name(), description, len(args)))
		}
		return nil
	}
}

func newAPIKeyCommand(s IOStreams) *cobra.Command {
	var keysFile string
	cmd := &cobra.Command{
		Use:   "api-key NAME",
		Short: "Create an API key for a backend",
		Long: `Create a random API key, append its hash to the keys file, and print the key. The key itself is
not stored anywhere. Its subject in rules and handlers is key:NAME.

To rotate a key, create another one with the same name, and later delete the old line.`,
		Example: "  holdfast api-key billing --keys-file api.keys",
		Args:    namedArgument("the name of the key"),
		RunE: func(_ *cobra.Command, args []string) error {
			key, line, err := auth.NewAPIKey(args[0])
			if err == nil && keysFile == "" {
				err = errors.New("api-key needs --keys-file")
			}
			if err != nil {
				return command.Usage(err)
			}
			if err := appendLine(keysFile, line); err != nil {
				return fmt.Errorf("--keys-file: %w", err)
			}
			_, err = fmt.Fprintln(s.Stdout, key)
			return err
		},
	}
	cmd.Flags().StringVar(&keysFile, "keys-file", "", "the node's --auth-keys-file; created if necessary")
	return cmd
}

// appendLine adds a line to a file, even if the file's last line is not terminated.
func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(f)
	if len(content) > 0 && content[len(content)-1] != '\n' {
		line = "\n" + line
	}
	if err == nil {
		_, err = f.WriteString(line)
	}
	return errors.Join(err, f.Sync(), f.Close())
}

func newRevokeCommand(s IOStreams) *cobra.Command {
	var undo, list, user bool
	cmd := &cobra.Command{
		Use:   "revoke SUBJECT",
		Short: "Revoke a user's tokens and close the user's WebSockets",
		Long: `Reject all tokens that have been issued to a subject so far, and close the subject's WebSockets
on all nodes. The revocation survives restarts. Tokens that are issued later are accepted, so
also disable the account at your identity provider.

A guest (guest:...) cannot sign in again until the revocation is undone.

The subject key:NAME blocks all API keys with that name until the revocation is undone. The bare name
of a key is refused, unless --user confirms that it also names a user.`,
		Example: `  holdfast revoke alice
  holdfast revoke key:billing
  holdfast revoke --list
  holdfast revoke alice --undo`,
		Args: func(cmd *cobra.Command, args []string) error {
			if !list {
				return namedArgument("the subject")(cmd, args)
			}
			if undo || len(args) > 0 {
				return command.Usage(errors.New("--list cannot be combined with a subject or --undo"))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "remove the subject from the revocation list")
	cmd.Flags().BoolVar(&user, "user", false, "the subject is a user, even if an API key has the same name")
	cmd.Flags().BoolVar(&list, "list", false, "print the revocation list")
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		if list {
			return listRevocations(ctx, node)
		}
		path := "/revocations?subject=" + url.QueryEscape(args[0])
		if undo {
			if err := node.Call(ctx, http.MethodDelete, path, &struct{}{}); err != nil {
				return err
			}
			return node.Printf(struct{}{}, "%q is not revoked.\n", args[0])
		}
		if user {
			path += "&user=true"
		}
		var entry auth.Revocation
		if err := node.Call(ctx, http.MethodPost, path, &entry); err != nil {
			return err
		}
		if strings.HasPrefix(entry.Subject, "guest:") {
			return node.Printf(entry, "Revoked %q, who cannot sign in until that is undone.\n", entry.Subject)
		}
		return node.Printf(entry, "Revoked the credentials that were issued to %q until %s.\n", entry.Subject, entry.Time.Format(time.RFC3339))
	})
}

func listRevocations(ctx context.Context, node *adminClient) error {
	var list auth.Revocations
	if err := node.Call(ctx, http.MethodGet, "/revocations", &list); err != nil {
		return err
	}
	return node.Print(list, func(w io.Writer) error {
		table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		_, _ = fmt.Fprintln(table, "SUBJECT\tREVOKED") // Flush reports errors
		for _, r := range list {
			_, _ = fmt.Fprintf(table, "%q\t%s\n", r.Subject, r.Time.Format(time.RFC3339))
		}
		return table.Flush()
	})
}
