package javascript

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
)

func newSecretCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "secret",
		Short: "Manage the secrets of a deployed project",
		Long: `Secrets are variables of env that are in no file of the project and in no bundle. The
cluster keeps them encrypted by a key that is derived from its own.`,
	}
	c.AddCommand(newSecretPutCommand(s), newSecretListCommand(s), newSecretDeleteCommand(s))
	return c
}

func newSecretPutCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "put NAME",
		Short: "Set a secret from standard input",
		Long: `Set a secret to what comes from standard input, without the line break at its end. Objects
and Workers have it in env from then on; they are renewed as by a deployment.`,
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
	value, err := io.ReadAll(io.LimitReader(in, deployment.MaxSecretsBytes+2))
	if err != nil {
		return nil, fmt.Errorf("read the secret from standard input: %w", err)
	}
	text := strings.TrimSuffix(strings.TrimSuffix(string(value), "\n"), "\r")
	if text == "" {
		return nil, errors.New("standard input is empty; to remove a secret, use 'holdfast secret delete'")
	}
	return []byte(text), nil
}

func (pc *projectClient) changeSecret(ctx context.Context, method, name string, value []byte, done string) error {
	path := "/projects/" + url.PathEscape(pc.name) + "/secrets/" + url.PathEscape(name)
	var now SecretResponse
	if err := pc.node.Send(ctx, method, path, value, &now); err != nil {
		return err
	}
	if now.Warning != "" {
		printf(pc.progress, "warning: %s\n", now.Warning)
	} else if err := pc.awaitRollout(ctx, now.Number); err != nil {
		return err
	}
	return pc.node.Printf(now, "%s %s.\n", name, done)
}

func (c *Controller) listSecrets(r *http.Request) (any, error) {
	p, err := c.registry.project(r.PathValue("project"))
	if err != nil {
		return nil, err
	}
	return append([]string{}, p.Secrets.Names()...), nil
}

// SecretResponse is the result of changing a secret.
type SecretResponse struct {
	deployment.Deployment

	Warning string `json:"warning,omitempty"` // set if other secrets are still unreadable
}

// changeSecret sets a secret to the request body, or deletes it.
func (c *Controller) changeSecret(r *http.Request) (any, error) {
	value, err := io.ReadAll(io.LimitReader(r.Body, deployment.MaxSecretsBytes+1))
	if err != nil {
		return nil, err
	}
	if (r.Method == http.MethodPut) == (len(value) == 0) {
		return nil, adminError(http.StatusBadRequest, "secret", "Set a secret with PUT and a value, or remove it with DELETE and no body.")
	}
	var response SecretResponse
	keys, err := c.registry.keys()
	if err != nil {
		return nil, err
	}
	p, err := c.registry.update(r.Context(), r.PathValue("project"), func(p *deployment.Project) error {
		if err := p.PutSecret(keys, r.PathValue("name"), string(value), time.Now().UTC()); err != nil {
			return adminError(http.StatusConflict, "secret", "%v", err)
		}
		response.Warning = ""
		if _, unreadable := p.Secrets.Open(keys); unreadable != nil {
			response.Warning = unreadable.Error()
			return nil //nolint:nilerr // unreadable secrets are replaced one at a time
		}
		return c.checkSecrets(r.Context(), p)
	})
	if err != nil {
		return nil, err
	}
	response.Deployment = p.Deployed
	return response, nil
}

// checkSecrets rejects secrets with which a deployed version fails to load, since nodes could not
// restart with them.
func (c *Controller) checkSecrets(ctx context.Context, p *deployment.Project) error {
	for _, version := range []string{p.Deployed.Version, p.Deployed.Rest} {
		if version == "" {
			continue
		}
		b, err := c.registry.fetch(ctx, version)
		if err != nil {
			return err
		}
		r, err := c.registry.loadBundle(ctx, p, b)
		if err != nil {
			return adminError(http.StatusUnprocessableEntity, "does_not_load",
				"The deployed version would no longer load, so nothing has changed: %v", err)
		}
		r.script.Close()
	}
	return nil
}
