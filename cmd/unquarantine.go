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
		Short: "Let a quarantined object run again, or list those of a node",
		Long: `Forget the strikes of an object, so that it runs again at once. Any node may be asked.

An object is quarantined when its handlers ran while nodes crashed, or panicked or ran
into their time limit again and again: see docs/operating.md. Mend its code first.

Without an object, list those that are quarantined in the shards that the node owns.`,
		Example: `  holdfast unquarantine
  holdfast unquarantine ChatRoom lobby
  holdfast unquarantine ChatRoom --id 3f0c...`,
	}
	id := cmd.Flags().String("id", "", "the object's ID, instead of its name")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) == 2 && *id == "", len(args) == 1 && *id != "", len(args) == 0 && *id == "":
			return nil
		}
		return command.Usage(errors.New("unquarantine wants CLASS and NAME, or CLASS and --id, or nothing"))
	}
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		if len(args) == 0 {
			var q admin.QuarantineList
			if err := node.Call(ctx, http.MethodGet, "/quarantine", &q); err != nil {
				return err
			}
			return node.Print(q, quarantineTable(q).Write)
		}
		var done admin.ObjectRef
		if err := node.Call(ctx, http.MethodPost, objectPath(args, *id, "clear-quarantine"), &done); err != nil {
			return err
		}
		return node.Printf(done, "%s %s has no strikes any more: it runs with the next call.\n", done.Class, label(done))
	})
}

func label(o admin.ObjectRef) string { return cmp.Or(o.Name, o.ID) }

func quarantineTable(q admin.QuarantineList) (t texttable.Table) {
	t.Add("CLASS", "NAME", "ID", "STRIKES", "UNTIL")
	for _, o := range q.Objects {
		t.Add(o.Class, o.Name, o.ID, o.Strikes, o.Until.Format(time.RFC3339))
	}
	return t
}
