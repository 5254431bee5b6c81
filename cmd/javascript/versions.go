package javascript

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
)

// projectCommand adds the --project flag and the admin flags to c, and sets its action.
func projectCommand(
	s cmd.IOStreams, c *cobra.Command, run func(ctx context.Context, p *projectClient, args []string) error,
) *cobra.Command {
	name := c.Flags().String("project", "", "project name; optional if the cluster has only one project")
	return cmd.AdminCommand(s, c, func(ctx context.Context, node *cmd.AdminClient, args []string) error {
		p := &projectClient{node: node, name: *name, progress: s.Stderr}
		if p.name == "" {
			var names []string
			if err := node.Call(ctx, http.MethodGet, "/projects", &names); err != nil {
				return err
			}
			switch len(names) {
			case 0:
				return errors.New("this cluster has no projects; run 'holdfast deploy' first")
			case 1:
				p.name = names[0]
			default:
				return command.Usage(fmt.Errorf("the cluster has several projects; add --project %s", strings.Join(names, ", or ")))
			}
		}
		return run(ctx, p, args)
	})
}

func newVersionsCommand(s cmd.IOStreams) *cobra.Command {
	c := &cobra.Command{
		Use:   "versions",
		Short: "List the versions of a deployed project",
		Long: `List the versions of a project that was deployed, the newest first. The cluster keeps
the last 100.`,
		Args: command.NoArgs,
	}
	return projectCommand(s, c, func(ctx context.Context, p *projectClient, _ []string) error {
		known, err := p.getProject(ctx)
		if err != nil {
			return err
		}
		return p.node.Print(known, func(w io.Writer) error { return versionTable(known).Write(w) })
	})
}

func versionTable(p *deployment.Project) (t texttable.Table) {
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
		Long: `Run another version of a project on all nodes: the one that ran before, or one that
'holdfast versions' lists, by its first digits. It is checked and takes over as a new one
does. What objects have stored stays as it is.`,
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
