package cmd

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func newUnquarantineCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unquarantine [CLASS NAME]",
		Short: "Release a quarantined object, or list a node's quarantined objects",
		Long: `Reset an object's strikes so that it can run again immediately. Any node accepts this command.

An object is quarantined if its handlers were running when nodes crashed, or if they
repeatedly panic or time out; see docs/operations/operating.md. Fix its code first.

A damaged object, one of whose writes could not be applied, resumes from its last applied
write. Check its database first; see HoldfastDamagedObjects in docs/operations/runbook.md.

Without arguments, list the quarantined and damaged objects in the shards that the node owns.`,
		Example: `  holdfast objects unquarantine
  holdfast objects unquarantine ChatRoom lobby
  holdfast objects unquarantine ChatRoom --id 3f0c...`,
	}
	id := cmd.Flags().String("id", "", "object ID, instead of NAME")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) == 2 && *id == "", len(args) == 1 && *id != "", len(args) == 0 && *id == "":
			return nil
		}
		return command.Usage(errors.New("objects unquarantine requires CLASS and either NAME or --id, or no arguments"))
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		if len(args) == 0 {
			var q admin.QuarantineList
			if err := node.Call(ctx, http.MethodGet, "/quarantine", &q); err != nil {
				return err
			}
			return node.Print(q, quarantineTable(q).Write)
		}
		var done admin.ObjectRef
		if err := node.Call(ctx, http.MethodPost, addressOf(args, *id).path("/clear-quarantine"), &done); err != nil {
			return err
		}
		return node.Printf(done, "%s %s has no strikes now and will handle the next request.\n", done.Class, nameOrID(done))
	})
}

func nameOrID(o admin.ObjectRef) string { return printable(cmp.Or(o.Name, o.ID)) }

func quarantineTable(q admin.QuarantineList) (t texttable.Table) {
	t.Add("CLASS", "NAME", "ID", "STRIKES", "UNTIL")
	for _, o := range q.Objects {
		until := o.Until.Format(time.RFC3339)
		if o.Damaged {
			until = "repaired (damaged)"
		}
		t.Add(o.Class, printable(o.Name), o.ID, o.Strikes, until)
	}
	return t
}

func newClearKeysCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "clear-idempotency-keys CLASS NAME",
		Short: "Delete the idempotency keys of an object",
		Long: `Delete the idempotency keys that an object's clients have chosen, and their stored responses.
Keys that the client libraries have generated stay. Any node accepts this command.

A request that is retried with one of these keys RUNS AGAIN, so the exactly-once guarantee
is lost for it. Use this command only if the object returns 429 too_many_idempotency_keys
to legitimate clients and duplicates are harmless. Keys expire after --idempotency-ttl.`,
		Example: `  holdfast objects clear-idempotency-keys Counter clicks
  holdfast objects clear-idempotency-keys Counter --id 3f0c...`,
	}
	return objectCommand(s, cmd, func(ctx context.Context, node *adminClient, object objectAddress, _ []string) error {
		var done admin.ObjectRef
		if err := node.Call(ctx, http.MethodPost, object.path("/clear-idempotency-keys"), &done); err != nil {
			return err
		}
		return node.Printf(done,
			"Cleared the idempotency keys of %s %s. A request retried with one of them runs again.\n", done.Class, nameOrID(done))
	})
}
