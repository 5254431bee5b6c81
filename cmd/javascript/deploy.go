package javascript

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const deployHelp = `Build a Wrangler project and run it on all nodes of a cluster.

` + projectArgHelp + `

Any node accepts the command. All nodes load the new version before any switches to it; if one
fails, the previous version keeps running. Objects keep their data, alarms and hibernating
sockets. Nodes that start later fetch the version from the cluster. Nodes started with --script
ignore deployments.`

type deployCommand struct {
	streams cmd.IOStreams
	options project.Options

	message     string
	percent     int
	versionOnly bool
	dryRun      bool

	allowUnsupported bool
}

func newDeployCommand(s cmd.IOStreams) *cobra.Command {
	d := &deployCommand{streams: s, options: project.Options{Output: s.Stderr}}
	c := &cobra.Command{
		Use:     "deploy [DIR|FILE]",
		Short:   "Deploy a JavaScript project to a cluster",
		Long:    deployHelp,
		Example: "  holdfast deploy chat --message 'larger rooms'\n  holdfast deploy chat --admin 10.0.0.1:8081 --admin-token-file admin.token",
		Args:    optionalProjectArg,
	}
	flags := c.Flags()
	flags.SortFlags = false
	flags.StringVarP(&d.options.Environment, "env", "e", "", "environment in the Wrangler configuration")
	flags.StringVarP(&d.message, "message", "m", "", "description of the version, shown by 'holdfast versions'")
	flags.IntVar(&d.percent, "percent", 100, "percentage of objects and Worker requests that get this version (gradual rollout)")
	flags.BoolVar(&d.versionOnly, "version-only", false, "upload the version without deploying it")
	flags.BoolVar(&d.dryRun, "dry-run", false, "build and validate locally without contacting a node")
	flags.BoolVar(&d.allowUnsupported, "allow-unsupported", false,
		"deploy despite unknown keys and unsupported bindings, which throw when they are used")
	return command.Admin(command.Streams(s), c, func(ctx context.Context, node *command.AdminClient, args []string) error {
		var dir string
		dir, d.options.Main = projectPath(args)
		return d.run(ctx, node, dir)
	})
}

func (d *deployCommand) run(ctx context.Context, node *command.AdminClient, dir string) error {
	if len(d.message) > deployments.MaxMessageBytes {
		return command.Usage(fmt.Errorf("--message has %d bytes; the limit is %d", len(d.message), deployments.MaxMessageBytes))
	}
	if err := command.CheckRange("percent", d.percent, 1, 100); err != nil {
		return command.Usage(err)
	}
	built, version, err := buildProject(ctx, dir, d.options, d.streams.Stderr)
	if err != nil {
		return err
	}
	if len(built.Unsupported) > 0 && !d.allowUnsupported {
		return fmt.Errorf("the project has unknown keys or needs unsupported features; remove them, or deploy with --allow-unsupported:\n%s",
			strings.Join(built.Unsupported, "\n"))
	}
	b := built.Bundle
	if d.dryRun {
		if err := deployments.Validate(ctx, b); err != nil {
			return err
		}
		return node.Printf(deployments.Version{ID: version}, "%s is valid and would be deployed as version %s.\n", b.Script, version[:12])
	}
	client := &projectClient{node: node, name: b.Script, progress: d.streams.Stderr}
	recorded, err := client.upload(ctx, b, version, d.message)
	if err != nil {
		return err
	}
	if d.versionOnly {
		return node.Printf(recorded, "Uploaded %s version %s. It is not deployed yet.\n", client.name, version[:12])
	}
	return client.deploy(ctx, version, d.percent, false)
}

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
		return p.deploy(ctx, v.ID, 100, true)
	})
}
