package javascript

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/internal/deployments"
)

func newVersionsCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "versions",
		Short: "List the versions of a deployed project",
		Long:  `List the versions of a deployed project, newest first. The cluster keeps the last 100.`,
		Args:  command.NoArgs,
	}
	return projectCommand(s, c, func(ctx context.Context, p *projectClient, _ []string) error {
		known, err := p.getProject(ctx)
		if err != nil {
			return err
		}
		return p.node.Print(known, func(w io.Writer) error { return versionTable(known).Write(w) })
	})
}

func versionTable(p *deployments.Project) (t texttable.Table) {
	t.Add("VERSION", "UPLOADED", "RUNS", "MESSAGE")
	for _, v := range slices.Backward(p.Versions) {
		runs := "-"
		switch v.ID {
		case p.Deployed.Version:
			runs = fmt.Sprintf("%d%% since %s", cmp.Or(p.Deployed.Percent, 100), p.Deployed.Time.Format(time.RFC3339))
		case p.Deployed.Rest:
			runs = fmt.Sprintf("%d%%", 100-p.Deployed.Percent)
		}
		t.Add(v.ID[:12], v.Created.Format(time.RFC3339), runs, v.Message)
	}
	return t
}

func newRollbackCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "rollback [VERSION]",
		Short: "Deploy an earlier version of a project",
		Long: `Deploy the previous version of a project, or cancel a gradual rollout. VERSION selects
another version by a prefix of its ID; see 'holdfast versions'. Stored data is not rolled back.`,
		Example: "  holdfast rollback\n  holdfast rollback 3f0c5a",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return command.Usage(fmt.Errorf("want at most one VERSION, got %q", args))
			}
			return nil
		},
	}
	return projectCommand(s, c, func(ctx context.Context, p *projectClient, args []string) error {
		known, err := p.getProject(ctx)
		if err != nil {
			return err
		}
		wanted := cmp.Or(known.Deployed.Rest, known.Previous)
		if len(args) > 0 {
			wanted = args[0]
		} else if wanted == "" {
			return fmt.Errorf("%s has no previous deployment; name a version from 'holdfast versions'", p.name)
		}
		v, err := known.Find(wanted)
		if err != nil {
			return fmt.Errorf("%w; see 'holdfast versions'", err)
		}
		return p.deploy(ctx, v.ID, 100)
	})
}
