package cmd

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func newClearKeysCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "clear-idempotency-keys CLASS NAME",
		Short: "Let an object take new Idempotency-Keys, whatever clients have used up",
		Long: `Forget all Idempotency-Keys of an object, with the answers that it keeps for them.
Any node may be asked.

A call that is repeated with one of these keys RUNS AGAIN, as if it were new. So do
this only to an object that answers 429 too_many_idempotency_keys to clients that did
not use them up, and when you know that a call which runs twice does no harm. Keys go
by themselves after --idempotency-ttl.`,
		Example: `  holdfast clear-idempotency-keys Counter clicks
  holdfast clear-idempotency-keys Counter --id 3f0c...`,
	}
	id := cmd.Flags().String("id", "", "the object's ID, instead of its name")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) == 2 && *id == "" || len(args) == 1 && *id != "" {
			return nil
		}
		return command.Usage(errors.New("clear-idempotency-keys wants CLASS and NAME, or CLASS and --id"))
	}
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		var done admin.ObjectRef
		if err := node.Call(ctx, http.MethodPost, objectPath(args, *id, "clear-idempotency-keys"), &done); err != nil {
			return err
		}
		return node.Printf(done,
			"%s %s has forgotten its Idempotency-Keys: a call that is repeated with one of them runs again.\n", done.Class, label(done))
	})
}

// objectPath returns where an operator does something to an object: args are its class
// and its name, unless there is an id.
func objectPath(args []string, id, do string) string {
	if id != "" {
		return "/ids/" + url.PathEscape(args[0]) + "/" + url.PathEscape(id) + "/" + do
	}
	return "/objects/" + url.PathEscape(args[0]) + "/" + url.PathEscape(args[1]) + "/" + do
}
