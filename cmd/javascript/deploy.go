package javascript

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const deployHelp = `Build a Wrangler project here, and run it on all nodes of a cluster.

DIR has wrangler.jsonc, wrangler.json or wrangler.toml; default: this directory. Any node
may be asked. It evaluates the bundle, and then all nodes load it, before anything changes:
what fails until then leaves the last version running.

Objects keep their data, alarms and hibernating sockets. Nodes that start later, or come
back, have the version from the cluster. They run without --script.`

type deployCommand struct {
	streams cmd.IOStreams
	options project.Options

	message     string
	percent     int
	versionOnly bool
	dryRun      bool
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
	return cmd.AdminCommand(s, c, func(ctx context.Context, node *cmd.AdminClient, args []string) error {
		var dir string
		dir, d.options.Main = projectPath(args)
		return d.run(ctx, node, dir)
	})
}

func (d *deployCommand) run(ctx context.Context, node *cmd.AdminClient, dir string) error {
	if len(d.message) > deployment.MaxMessageBytes {
		return command.Usage(fmt.Errorf("--message has %d bytes; the limit is %d", len(d.message), deployment.MaxMessageBytes))
	}
	if err := command.CheckRange("percent", d.percent, 1, 100); err != nil {
		return command.Usage(err)
	}
	p, err := project.Read(dir, d.options)
	if err != nil {
		return err
	}
	built, err := p.Build(ctx)
	if err != nil {
		return err
	}
	for _, note := range append(p.Warnings(), built.Warnings...) {
		printf(d.streams.Stderr, "note: %s\n", note)
	}
	version, err := built.Bundle.Hash()
	if err != nil {
		return err
	}
	if d.dryRun {
		if err := Validate(ctx, built.Bundle); err != nil {
			return err
		}
		return node.Printf(deployment.Version{ID: version}, "%s is valid and would be deployed as version %s.\n", built.Bundle.Script, version[:12])
	}
	u := &projectClient{node: node, name: built.Bundle.Script, progress: d.streams.Stderr}
	recorded, err := u.upload(ctx, built.Bundle, version, d.message)
	if err != nil {
		return err
	}
	if d.versionOnly {
		return node.Printf(recorded, "Uploaded %s version %s. It is not deployed yet.\n", u.name, version[:12])
	}
	return u.deploy(ctx, version, d.percent)
}

// projectClient calls the admin API of one project.
type projectClient struct {
	node     *cmd.AdminClient
	name     string
	progress io.Writer
}

func (pc *projectClient) call(ctx context.Context, method, what string, query url.Values, into any) error {
	path := "/projects/" + url.PathEscape(pc.name) + what
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return retryOnFailover(func() error { return pc.node.Call(ctx, method, path, into) })
}

// retryOnFailover retries an idempotent request that a failover interrupted. It needs no backoff,
// because the node waits for the next owner.
func retryOnFailover(operation func() error) (err error) {
	for range 3 {
		err = operation()
		if response, ok := errors.AsType[*adminclient.ResponseError](err); !ok || response.Code != "unknown" && response.Code != "later" {
			break
		}
	}
	return err
}

func (pc *projectClient) getProject(ctx context.Context) (*deployment.Project, error) {
	p := new(deployment.Project)
	return p, pc.call(ctx, http.MethodGet, "", nil, p)
}

// upload registers a bundle as a version. It sends the bundle only if the cluster does not have it.
func (pc *projectClient) upload(ctx context.Context, b *bundle.Bundle, version, message string) (recorded deployment.Version, err error) {
	record := func() error {
		return pc.call(ctx, http.MethodPost, "/version", url.Values{"version": {version}, "message": {message}}, &recorded)
	}
	err = record()
	if response, ok := errors.AsType[*adminclient.ResponseError](err); !ok || response.Code != "no_bundle" {
		return recorded, simplifyLoadError(err)
	}
	packed, err := b.Pack()
	if err != nil {
		return recorded, err
	}
	parts := (len(packed) + deployment.PartBytes - 1) / deployment.PartBytes
	for i := range parts {
		part := packed[i*deployment.PartBytes : min(len(packed), (i+1)*deployment.PartBytes)]
		path := fmt.Sprintf("/bundles/%s/%d?of=%d", version, i, parts)
		if err := retryOnFailover(func() error { return pc.node.Send(ctx, http.MethodPut, path, part, new(struct{})) }); err != nil {
			return recorded, fmt.Errorf("upload part %d of %d: %w", i+1, parts, err)
		}
	}
	return recorded, simplifyLoadError(record())
}

// simplifyLoadError reduces the error for a bundle that does not load to the script's exception.
func simplifyLoadError(err error) error {
	if response, ok := errors.AsType[*adminclient.ResponseError](err); ok && response.Status == http.StatusUnprocessableEntity {
		return errors.New(response.Message + "\nnothing has changed")
	}
	return err
}

const (
	trialTimeout   = 30 * time.Second // for nodes to load a version before it is deployed
	rolloutTimeout = 10 * time.Second // for nodes to switch to it afterwards
)

// deploy has all nodes load a version, and then switch to it.
func (pc *projectClient) deploy(ctx context.Context, version string, percent int) error {
	last, err := pc.getProject(ctx)
	if err != nil {
		return err
	}
	if err := pc.runTrial(ctx, version); err != nil {
		return err
	}
	var now deployment.Deployment
	query := url.Values{"version": {version}, "percent": {strconv.Itoa(percent)}, "after": {strconv.Itoa(last.Deployed.Number)}}
	if err := pc.call(ctx, http.MethodPost, "/deploy", query, &now); err != nil {
		return err
	}
	if err := pc.awaitRollout(ctx, now.Number); err != nil {
		return err
	}
	if now.Percent > 0 {
		return pc.node.Printf(now, "%d%% of %s run version %s, and the rest %s.\n", now.Percent, pc.name, now.Version[:12], now.Rest[:12])
	}
	return pc.node.Printf(now, "%s runs version %s.\n", pc.name, now.Version[:12])
}

// runTrial asks all nodes to load a version. It fails if a node cannot, and warns about nodes that
// do not report.
func (pc *projectClient) runTrial(ctx context.Context, version string) error {
	var begun deployment.Trial
	if err := pc.call(ctx, http.MethodPost, "/trial", url.Values{"version": {version}}, &begun); err != nil {
		return err
	}
	var silent []string
	err := pc.pollTrial(ctx, trialTimeout, func(now TrialStatus) (bool, error) {
		silent = now.Silent
		switch failed := slices.IndexFunc(now.Reports, func(r deployment.TrialReport) bool { return r.Error != "" }); {
		case now.Number < begun.Number: // the node has not seen our trial yet
			return false, nil
		case now.Number > begun.Number:
			return false, errors.New("another deployment of this project is in progress; nothing has changed. Check 'holdfast versions' and try again")
		case failed >= 0:
			r := now.Reports[failed]
			return false, fmt.Errorf("node %s cannot run version %s: %s\nnothing has changed", r.Node, version[:12], r.Error)
		}
		return len(now.Silent) == 0, nil
	})
	if errors.Is(err, errPollTimeout) {
		printf(pc.progress, "warning: no report after %v from %s; deploying anyway. A node switches once it has loaded the version. "+
			"Nodes with --script, or without JavaScript, never do.\n", trialTimeout, strings.Join(silent, ", "))
		return nil
	}
	return err
}

// awaitRollout waits until all reporting nodes run the deployment, and warns about those that are
// late.
func (pc *projectClient) awaitRollout(ctx context.Context, number int) error {
	var late []string
	err := pc.pollTrial(ctx, rolloutTimeout, func(now TrialStatus) (bool, error) {
		late = nil
		for _, r := range now.Reports {
			if r.Deployment < number {
				late = append(late, r.Node)
			}
		}
		return len(late) == 0, nil
	})
	if errors.Is(err, errPollTimeout) {
		printf(pc.progress, "warning: the deployment is not running on %s yet; see the node logs\n", strings.Join(late, ", "))
		return nil
	}
	return err
}

var errPollTimeout = errors.New("timed out waiting for nodes")

// pollTrial polls the nodes' reports until done returns true, or fails with errPollTimeout.
func (pc *projectClient) pollTrial(ctx context.Context, timeout time.Duration, done func(now TrialStatus) (bool, error)) error {
	for began := time.Now(); time.Since(began) < timeout; {
		var now TrialStatus
		if err := pc.call(ctx, http.MethodGet, "/trial", nil, &now); err != nil {
			return err
		}
		if over, err := done(now); over || err != nil {
			return err
		}
		pause := time.NewTimer(50 * time.Millisecond)
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			return ctx.Err()
		}
	}
	return errPollTimeout
}
