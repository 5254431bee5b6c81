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
		Short: "List classes and their object counts",
		Long: `List the cluster's classes, the nodes that run them, and the number of objects with stored
data. This scans one record per object.

A class with no nodes was removed from the program but still has data; see docs/guides/classes.md.`,
		Args: command.NoArgs,
	}
	cmd.AddCommand(newDeleteClassCommand(s))
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		var list peers.ClassList
		if err := node.Call(ctx, http.MethodGet, "/classes", &list); err != nil {
			return err
		}
		return node.Print(list, func(w io.Writer) error { return writeClasses(list, w, s.Stderr) })
	})
}

// writeClasses writes the table to w, and warnings about incomplete counts to notes.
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
	if len(list.Unreachable) > 0 {
		if _, err := fmt.Fprintf(notes, "No response from %s.\n", strings.Join(list.Unreachable, ", ")); err != nil {
			return err
		}
	}
	if list.Uncounted > 0 {
		_, err := fmt.Fprintf(notes, "Objects in %d shards were not counted because their owners did not respond.\n", list.Uncounted)
		return err
	}
	return nil
}

func newDeleteClassCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete CLASS --objects N",
		Short: "Delete the data of a class that was removed from all nodes",
		Long: `Permanently delete all stored data of a class that was removed from every node.

N must equal the object count shown by 'holdfast classes', or nothing is deleted. A class
that any node still runs cannot be deleted.`,
		Example: `  holdfast classes delete Visits --objects 87`,
	}
	objects := cmd.Flags().Int("objects", -1, "expected number of objects, as a safety check")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && *objects >= 0 {
			return nil
		}
		return command.Usage(fmt.Errorf("delete requires CLASS and --objects, the count shown by 'holdfast classes'"))
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		total, err := deleteClass(ctx, node, args[0], *objects)
		if err != nil {
			return err
		}
		return node.Printf(total, "%s: deleted all %d objects.\n", total.Class, total.Deleted)
	})
}

// deleteClass repeats the request until no objects remain, because the node deletes them in
// batches.
func deleteClass(ctx context.Context, node *adminClient, class string, objects int) (peers.ClassDeletionProgress, error) {
	total := peers.ClassDeletionProgress{Class: class, Left: objects}
	for {
		var done peers.ClassDeletionProgress
		path := "/classes/" + url.PathEscape(class) + "/delete?objects=" + strconv.Itoa(total.Left)
		if err := node.Call(ctx, http.MethodPost, path, &done); err != nil {
			if total.Deleted > 0 {
				return total, fmt.Errorf("failed after deleting %d objects: %w", total.Deleted, err)
			}
			return total, err
		}
		total.Deleted += done.Deleted
		if total.Left = done.Left; total.Left == 0 {
			return total, nil
		}
	}
}
