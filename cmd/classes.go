package cmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

func newClassesCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "classes",
		Short: "List the classes with their objects",
		Long: `List the classes of the cluster with the nodes that have them, and how many objects
have something stored. That reads a record of each object.

A class without nodes is gone from the program, and its data is not: see docs/classes.md.`,
		Args: command.NoArgs,
	}
	cmd.AddCommand(newDeleteClassCommand(s))
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		var list peers.ClassList
		if err := node.Call(ctx, http.MethodGet, "/classes", &list); err != nil {
			return err
		}
		return node.Print(list, func(w io.Writer) error { return writeClasses(list, w, s.Stderr) })
	})
}

// writeClasses writes the classes, and to notes what is missing in the list.
func writeClasses(list peers.ClassList, w, notes io.Writer) error {
	var t texttable.Table
	t.Add("NAME", "VERSION", "OBJECTS", "NODES")
	for _, c := range list.Classes {
		version := strconv.Itoa(c.Version)
		if len(c.Nodes) == 0 {
			version = "-"
		}
		t.Add(c.Name, version, c.Objects, cmp.Or(strings.Join(c.Nodes, ","), "-"))
	}
	if err := t.Write(w); err != nil {
		return err
	}
	if len(list.Silent) > 0 {
		if _, err := fmt.Fprintf(notes, "No answer from %s.\n", strings.Join(list.Silent, ", ")); err != nil {
			return err
		}
	}
	if list.Uncounted > 0 {
		_, err := fmt.Fprintf(notes, "The objects of %d shards are not counted: no node that answered owns them.\n", list.Uncounted)
		return err
	}
	return nil
}

func newDeleteClassCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete CLASS --objects N",
		Short: "Delete the data of a class that no node has",
		Long: `Delete all that is stored of a class which is gone from the program of all nodes. It
cannot be taken back.

N is the number of its objects, as 'holdfast classes' shows it: nothing is deleted if it
is another. The data of a class that a node has is never deleted.`,
		Example: `  holdfast classes delete Visits --objects 87`,
	}
	objects := cmd.Flags().Int("objects", -1, "how many objects the class has")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && *objects >= 0 {
			return nil
		}
		return command.Usage(fmt.Errorf("delete wants CLASS and --objects, the number that 'holdfast classes' shows"))
	}
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		total, err := deleteClass(ctx, node, args[0], *objects)
		if err != nil {
			return err
		}
		return node.Printf(total, "%s: %d objects are deleted, and none is left.\n", total.Class, total.Deleted)
	})
}

// deleteClass deletes the objects of a class, of which there are so many. A node deletes
// some at a time.
func deleteClass(ctx context.Context, node *adminClient, class string, objects int) (peers.Deletion, error) {
	total := peers.Deletion{Class: class, Left: objects}
	for {
		var done peers.Deletion
		path := "/classes/" + url.PathEscape(class) + "/delete?objects=" + strconv.Itoa(total.Left)
		if err := node.Call(ctx, http.MethodPost, path, &done); err != nil {
			if total.Deleted > 0 {
				return total, fmt.Errorf("%d objects were deleted before this: %w", total.Deleted, err)
			}
			return total, err
		}
		total.Deleted += done.Deleted
		if total.Left = done.Left; total.Left == 0 {
			return total, nil
		}
	}
}
