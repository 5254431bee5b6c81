package script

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

// deploying is the command deploy.
type deploying struct {
	surroundings cmd.IOStreams
	options      project.Options

	message     string
	percent     int
	versionOnly bool
	dryRun      bool
}

func newDeployCommand(s cmd.IOStreams) *cobra.Command {
	d := &deploying{surroundings: s, options: project.Options{Output: s.Stderr}}
	c := &cobra.Command{
		Use:     "deploy [DIR|FILE]",
		Short:   "Run a project in JavaScript on a cluster",
		Long:    deployHelp,
		Example: "  holdfast deploy chat --message 'larger rooms'\n  holdfast deploy chat --admin 10.0.0.1:8081 --admin-token-file admin.token",
		Args:    oneDirectory,
	}
	flags := c.Flags()
	flags.SortFlags = false
	flags.StringVarP(&d.options.Environment, "env", "e", "", "environment of the project file")
	flags.StringVarP(&d.message, "message", "m", "", "what is new, for those who look at the versions later")
	flags.IntVar(&d.percent, "percent", 100, "how many of the objects, and of the Worker's requests, get this version; the others keep theirs")
	flags.BoolVar(&d.versionOnly, "version-only", false, "upload the version, and do not run it yet")
	flags.BoolVar(&d.dryRun, "dry-run", false, "build and evaluate here, and ask no node")
	return cmd.AdminCommand(s, c, func(ctx context.Context, node *cmd.AdminClient, args []string) error {
		var dir string
		dir, d.options.Main = place(args)
		return d.run(ctx, node, dir)
	})
}

func (d *deploying) run(ctx context.Context, node *cmd.AdminClient, dir string) error {
	if len(d.message) > deployment.MaxMessageBytes {
		return command.Usage(fmt.Errorf("--message has %d bytes, and may have %d", len(d.message), deployment.MaxMessageBytes))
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
		say(d.surroundings.Stderr, "note: %s\n", note)
	}
	version, err := built.Bundle.Hash()
	if err != nil {
		return err
	}
	if d.dryRun {
		if err := evaluate(ctx, built.Bundle); err != nil {
			return err
		}
		return node.Printf(deployment.Version{ID: version}, "%s is fit to be deployed, as version %s.\n", built.Bundle.Script, version[:12])
	}
	u := &projectClient{node: node, name: built.Bundle.Script, progress: d.surroundings.Stderr}
	recorded, err := u.upload(ctx, built.Bundle, version, d.message)
	if err != nil {
		return err
	}
	if d.versionOnly {
		return node.Printf(recorded, "%s has version %s. It does not run yet.\n", u.name, version[:12])
	}
	return u.activate(ctx, version, d.percent)
}

// projectClient asks a node for what concerns one project.
type projectClient struct {
	node     *cmd.AdminClient
	name     string
	progress io.Writer
}

func (u *projectClient) call(ctx context.Context, method, what string, query url.Values, into any) error {
	path := "/projects/" + url.PathEscape(u.name) + what
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return overFailover(func() error { return u.node.Call(ctx, method, path, into) })
}

// overFailover repeats an operation that has met a change of owners. Those of projects may all be done twice. It needs no
// pause: the node waits for the next owner.
func overFailover(operation func() error) (err error) {
	for range 3 {
		err = operation()
		if answer, ok := errors.AsType[*adminclient.ResponseError](err); !ok || answer.Code != "unknown" && answer.Code != "later" {
			break
		}
	}
	return err
}

// read returns what the cluster knows of the project.
func (u *projectClient) read(ctx context.Context) (*deployment.Project, error) {
	p := new(deployment.Project)
	return p, u.call(ctx, http.MethodGet, "", nil, p)
}

// upload makes a bundle a version of the project. What the cluster has already is not sent again.
func (u *projectClient) upload(ctx context.Context, b *bundle.Bundle, version, message string) (recorded deployment.Version, err error) {
	record := func() error {
		return u.call(ctx, http.MethodPost, "/version", url.Values{"version": {version}, "message": {message}}, &recorded)
	}
	err = record()
	if answer, ok := errors.AsType[*adminclient.ResponseError](err); !ok || answer.Code != "no_bundle" {
		return recorded, inWords(err)
	}
	packed, err := b.Pack()
	if err != nil {
		return recorded, err
	}
	parts := (len(packed) + deployment.PartBytes - 1) / deployment.PartBytes
	for i := range parts {
		part := packed[i*deployment.PartBytes : min(len(packed), (i+1)*deployment.PartBytes)]
		path := fmt.Sprintf("/bundles/%s/%d?of=%d", version, i, parts)
		if err := overFailover(func() error { return u.node.Send(ctx, http.MethodPut, path, part, new(struct{})) }); err != nil {
			return recorded, fmt.Errorf("upload part %d of %d: %w", i+1, parts, err)
		}
	}
	return recorded, inWords(record())
}

// inWords shortens an answer that has all that a developer wants to know: what the script threw.
func inWords(err error) error {
	if answer, ok := errors.AsType[*adminclient.ResponseError](err); ok && answer.Status == http.StatusUnprocessableEntity {
		return errors.New(answer.Message + "\nnothing has changed")
	}
	return err
}

const (
	loadWithin = 30 * time.Second // for nodes to load a version before it is deployed
	runWithin  = 10 * time.Second // and to run it afterwards
)

// activate has all nodes load a version, and then run it.
func (u *projectClient) activate(ctx context.Context, version string, percent int) error {
	last, err := u.read(ctx)
	if err != nil {
		return err
	}
	if err := u.try(ctx, version); err != nil {
		return err
	}
	var now deployment.Deployment
	query := url.Values{"version": {version}, "percent": {strconv.Itoa(percent)}, "after": {strconv.Itoa(last.Deployed.Number)}}
	if err := u.call(ctx, http.MethodPost, "/deploy", query, &now); err != nil {
		return err
	}
	if err := u.await(ctx, now.Number); err != nil {
		return err
	}
	if now.Percent > 0 {
		return u.node.Printf(now, "%d%% of %s run version %s, and the rest %s.\n", now.Percent, u.name, now.Version[:12], now.Rest[:12])
	}
	return u.node.Printf(now, "%s runs version %s.\n", u.name, now.Version[:12])
}

// try has all nodes load a version. One that cannot is an error, one that says nothing is named.
func (u *projectClient) try(ctx context.Context, version string) error {
	var begun deployment.Trial
	if err := u.call(ctx, http.MethodPost, "/trial", url.Values{"version": {version}}, &begun); err != nil {
		return err
	}
	var silent []string
	err := u.watch(ctx, loadWithin, func(now trial) (bool, error) {
		silent = now.Silent
		switch failed := slices.IndexFunc(now.Reports, func(r deployment.Report) bool { return r.Error != "" }); {
		case now.Number < begun.Number: // the node that answers has not heard of it yet
			return false, nil
		case now.Number > begun.Number:
			return false, errors.New("somebody else deploys this project at the same time; nothing has changed. Look at what runs, and try again")
		case failed >= 0:
			r := now.Reports[failed]
			return false, fmt.Errorf("node %s cannot run version %s: %s\nnothing has changed", r.Node, version[:12], r.Error)
		}
		return len(now.Silent) == 0, nil
	})
	if errors.Is(err, errPatience) {
		say(u.progress, "no word after %v from %s: the version is deployed all the same, and a node runs it once it has loaded it. "+
			"Nodes with --script, or without JavaScript, never do.\n", loadWithin, strings.Join(silent, ", "))
		return nil
	}
	return err
}

// await returns when all nodes that have spoken run a deployment, so that who goes on from here meets
// it everywhere. One that takes long is named.
func (u *projectClient) await(ctx context.Context, number int) error {
	var late []string
	err := u.watch(ctx, runWithin, func(now trial) (bool, error) {
		late = nil
		for _, r := range now.Reports {
			if r.Deployment < number {
				late = append(late, r.Node)
			}
		}
		return len(late) == 0, nil
	})
	if errors.Is(err, errPatience) {
		say(u.progress, "%s: it is deployed, and does not run there yet; the log says why\n", strings.Join(late, ", "))
		return nil
	}
	return err
}

var errPatience = errors.New("it takes too long")

// watch looks at what the nodes say until done is true, or returns errPatience.
func (u *projectClient) watch(ctx context.Context, patience time.Duration, done func(now trial) (bool, error)) error {
	for began := time.Now(); time.Since(began) < patience; {
		var now trial
		if err := u.call(ctx, http.MethodGet, "/trial", nil, &now); err != nil {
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
	return errPatience
}
