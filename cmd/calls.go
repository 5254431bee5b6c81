package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

func newCallsCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "calls",
		Short: "List, retry and discard durable calls, named alarms and dead letters",
		Long: `List, retry and discard durable calls and named alarms. CLASS and NAME are those of the sender.
A call is in one of these states:

  pending     it awaits delivery
  scheduled   it is a named alarm that has not run yet
  failed      it was refused or has expired, and awaits the sender's failure method
  dead        it has failed, and no failure method has handled it`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	retry := &cobra.Command{
		Use:   "retry [CLASS NAME]",
		Short: "Send dead letters again, or end the delay of calls that keep failing",
		Long: `Send dead letters again as new calls, or end the delay before the next attempt of other calls.
An alarm never runs early. Without an object, retry all dead letters of the cluster.

A dead letter whose outcome is unknown may have had an effect, which a retry repeats.`,
		Example: `  holdfast calls retry Wallet ann --call 5f1c09a2b7e3d846-3
  holdfast calls retry Wallet ann --state pending
  holdfast calls retry --state dead`,
	}
	discard := &cobra.Command{
		Use:   "discard [CLASS NAME]",
		Short: "Delete calls, so that they never run",
		Long: `Delete calls without running them or their failure methods. A call that is running completes.
Without an object, discard all dead letters of the cluster.`,
		Example: `  holdfast calls discard Wallet ann --call 5f1c09a2b7e3d846-3`,
	}
	cmd.AddCommand(newListCallsCommand(s),
		changeCallsCommand(s, retry, "Retry", "Retried"), changeCallsCommand(s, discard, "Discard", "Discarded"))
	return cmd
}

// callFlags select calls.
type callFlags struct{ id, call, state string }

func addCallFlags(cmd *cobra.Command) *callFlags {
	f := new(callFlags)
	cmd.Flags().StringVar(&f.id, "id", "", "object ID, instead of NAME")
	cmd.Flags().StringVar(&f.call, "call", "", "select the object's call with this ID")
	cmd.Flags().StringVar(&f.state, "state", "", "select the calls that are pending, scheduled, failed or dead")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) == 2 && f.id == "", len(args) == 1 && f.id != "", len(args) == 0 && f.id+f.call == "":
			return nil
		}
		return command.Usage(fmt.Errorf("calls %s requires CLASS and either NAME or --id, or else no arguments and no --call", cmd.Name()))
	}
	return f
}

func newListCallsCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [CLASS NAME]",
		Short: "List the oldest calls of the cluster, or the calls of an object",
		Long: `List the calls and named alarms of an object. Without an object, list the 100 oldest calls of the
cluster in each state, except for alarms. With -o json, the list has the arguments.`,
		Example: `  holdfast calls list
  holdfast calls list Wallet ann --state dead -o json`,
	}
	f, pages := addCallFlags(cmd), addPageFlags(cmd, "calls", "")
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		if len(args) > 0 {
			path := addressOf(args, f.id).path("/calls", "call", f.call, "state", f.state)
			return printPages(ctx, node, s.Stderr, pages, path, func(page inspect.CallList) (texttable.Table, string) {
				return callTable(page), page.Next
			})
		}
		states, all := []string{inspect.CallDead, inspect.CallFailed, inspect.CallPending}, inspect.CallList{Calls: []inspect.Call{}}
		if f.state != "" {
			states = []string{f.state}
		}
		for _, state := range states {
			var list inspect.CallList
			if err := readObjects(ctx, node, fmt.Sprintf("/calls?state=%s&limit=%d", url.QueryEscape(state), pages.limit), &list); err != nil {
				return err
			}
			all.Calls, all.Time = append(all.Calls, list.Calls...), list.Time
		}
		return node.Print(all, callTable(all).Write)
	})
}

func callTable(list inspect.CallList) (t texttable.Table) {
	t.Add("OBJECT", "CALL", "STATE", "TO", "METHOD", "TIME", "ATTEMPTS", "ERROR")
	for _, c := range list.Calls {
		to := "alarm " + printable(c.Alarm)
		if c.Receiver != nil {
			to = c.Receiver.Class + " " + nameOrID(*c.Receiver)
		}
		var problems []string
		if c.Unknown {
			problems = append(problems, "outcome unknown")
		}
		problems = slices.DeleteFunc(append(problems, c.Code, c.Message, c.Error), func(text string) bool { return text == "" })
		t.Add(c.Object.Class+" "+nameOrID(c.Object), c.ID, c.State, to, printable(c.Method), formatTime(c.Time), c.Attempts,
			command.EscapeControls(strings.Join(strings.Fields(strings.Join(problems, ": ")), " ")))
	}
	return t
}

func changeCallsCommand(s IOStreams, cmd *cobra.Command, verb, done string) *cobra.Command {
	f, confirm, endpoint := addCallFlags(cmd), addConfirmation(s, cmd), "/calls/"+cmd.Name()
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) (err error) {
		var total inspect.CallChange
		switch {
		case len(args) == 0 && f.state != inspect.CallDead:
			return command.Usage(errors.New("name an object, or add --state dead to select all dead letters of the cluster"))
		case f.call+f.state == "":
			return command.Usage(errors.New("select the calls with --call or --state"))
		case len(args) == 0:
			if err = confirm(ctx, verb+" all dead letters of the cluster?"); err == nil {
				total.Calls, err = changeDeadLetters(ctx, node, endpoint)
			}
		default:
			object := addressOf(args, f.id)
			if err = confirm(ctx, fmt.Sprintf("%s %s of %s?", verb, cmp.Or(f.call, "all "+f.state+" calls"), object)); err == nil {
				err = node.Call(ctx, http.MethodPost, object.path(endpoint, "call", f.call, "state", f.state), &total)
			}
		}
		if err != nil {
			return err
		}
		return node.Printf(total, "%s calls: %d.\n", done, total.Calls)
	})
}

// changeDeadLetters posts to an endpoint of each object that had a dead letter when it began.
func changeDeadLetters(ctx context.Context, node *adminClient, endpoint string) (changed int, err error) {
	var began time.Time
	for seen, more := make(map[string]bool), true; more; {
		var list inspect.CallList
		if err := readObjects(ctx, node, "/calls?state="+inspect.CallDead, &list); err != nil {
			return changed, err
		}
		began, more = cmp.Or(began, list.Time), false
		for _, c := range list.Calls {
			if seen[c.Object.ID] || c.Time.After(began) {
				continue
			}
			var change inspect.CallChange
			path := objectAddress{class: c.Object.Class, id: c.Object.ID}.path(endpoint, "state", inspect.CallDead)
			if err := node.Call(ctx, http.MethodPost, path, &change); err != nil {
				return changed, fmt.Errorf("%s %s, after %d other calls: %w", c.Object.Class, nameOrID(c.Object), changed, err)
			}
			seen[c.Object.ID], more, changed = true, true, changed+change.Calls
		}
	}
	return changed, nil
}
