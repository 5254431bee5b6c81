package cmd

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// addGroup adds commands to root, whose help lists them under a title. The title may be empty.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	if title != "" && !root.ContainsGroup(title) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
	}
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}

// flagGroup is a section of a command's help.
type flagGroup struct {
	title    string
	patterns string // names of flags, separated by spaces, as for path.Match
}

// flagGroups returns the sections for a command's flags. A flag belongs to the first one that matches.
func flagGroups(c *cobra.Command) []flagGroup {
	if c.Flags().Lookup("peer-addr") == nil {
		if c.Flags().Lookup("admin-ca") == nil {
			return nil
		}
		return []flagGroup{{"Connection", "admin admin-*"}}
	}
	return []flagGroup{
		{"Node", "name data shards feature-level stop-timeout close-spread log-*"},
		{"Public listener", "http http-* public-host origin trusted-* builtin-classes demos demo-*"},
		{"Admin listener", "admin admin-* audit-log"},
		{"Client authentication", "auth auth-*"},
		{"Rate limit", "max-*-rate max-*sockets"},
		{"Resource limit", "max-* idle-timeout idempotency-ttl"},
		{"Cluster", "join bootstrap-expect wait-for-name peer-addr gossip advertise advertise-url zone verify-interval grace-period " +
			"rebalance-rate no-shard-balancing no-socket-balancing"},
		{"Peer security", "cluster-key-file peer-* insecure-peers"},
		{"Backup", "backup-* restore-*"},
		{"JavaScript", "script js-* secrets-key-file"},
	}
}

func (g flagGroup) has(flag *pflag.Flag) bool {
	return slices.ContainsFunc(strings.Fields(g.patterns), func(pattern string) bool {
		matched, _ := path.Match(pattern, flag.Name) // the patterns are valid
		return matched
	})
}

// writeUsage writes the part of a command's help that follows its description.
func writeUsage(c *cobra.Command) error {
	var text strings.Builder
	text.WriteString("Usage:\n")
	if c.Runnable() {
		fmt.Fprintf(&text, "  %s\n", c.UseLine())
	}
	if c.HasAvailableSubCommands() {
		fmt.Fprintf(&text, "  %s [command]\n", c.CommandPath())
	}
	if c.HasExample() {
		fmt.Fprintf(&text, "\nExamples:\n%s\n", c.Example)
	}
	writeCommands(&text, c)
	writeFlags(&text, c)
	if c.HasAvailableSubCommands() {
		fmt.Fprintf(&text, "\nRun '%s COMMAND --help' for the help of a command.\n", c.CommandPath())
	}
	_, err := io.WriteString(c.OutOrStderr(), text.String())
	return err
}

func writeCommands(text *strings.Builder, c *cobra.Command) {
	rest := &cobra.Group{Title: "Commands"}
	if len(c.Groups()) > 0 {
		rest.Title = "Other commands"
	}
	for _, group := range append(slices.Clone(c.Groups()), rest) {
		title := "\n" + group.Title + ":\n"
		for _, sub := range c.Commands() {
			if sub.GroupID == group.ID && sub.IsAvailableCommand() {
				fmt.Fprintf(text, "%s  %-*s  %s\n", title, sub.NamePadding(), sub.Name(), sub.Short)
				title = ""
			}
		}
	}
}

func writeFlags(text *strings.Builder, c *cobra.Command) {
	groups := flagGroups(c)
	sets := make([]pflag.FlagSet, 1+len(groups)) // the first one is for flags without a group
	c.Flags().VisitAll(func(flag *pflag.Flag) {
		sets[1+slices.IndexFunc(groups, func(g flagGroup) bool { return g.has(flag) })].AddFlag(flag)
	})
	for i := range sets {
		title := "Flags"
		if i > 0 {
			title = groups[i-1].title + " flags"
		}
		if sets[i].HasAvailableFlags() {
			fmt.Fprintf(text, "\n%s:\n%s", title, sets[i].FlagUsages())
		}
	}
}
