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
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// projectClient calls the admin API of one project.
type projectClient struct {
	node     *command.AdminClient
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
// because the node holds each request while it waits for the shard to get a new owner.
func retryOnFailover(operation func() error) (err error) {
	for range 3 {
		err = operation()
		if response, ok := errors.AsType[*adminclient.ResponseError](err); !ok || response.Code != "unknown" && response.Code != "unavailable" {
			break
		}
	}
	return err
}

func (pc *projectClient) getProject(ctx context.Context) (*deployments.Project, error) {
	p := new(deployments.Project)
	return p, pc.call(ctx, http.MethodGet, "", nil, p)
}

// upload registers a bundle as a version. It sends the bundle only if the cluster does not have it.
func (pc *projectClient) upload(ctx context.Context, b *bundle.Bundle, version, message string) (recorded deployments.Version, err error) {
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
	parts := (len(packed) + deployments.PartBytes - 1) / deployments.PartBytes
	for i := range parts {
		part := packed[i*deployments.PartBytes : min(len(packed), (i+1)*deployments.PartBytes)]
		path := fmt.Sprintf("/bundles/%s/%d?of=%d", version, i, parts)
		if err := retryOnFailover(func() error { return pc.node.Send(ctx, http.MethodPut, path, part, new(struct{})) }); err != nil {
			return recorded, fmt.Errorf("upload part %d of %d: %w", i+1, parts, err)
		}
	}
	return recorded, simplifyLoadError(record())
}

// simplifyLoadError returns only the script's exception if err reports that a bundle failed to load.
func simplifyLoadError(err error) error {
	if response, ok := errors.AsType[*adminclient.ResponseError](err); ok && response.Status == http.StatusUnprocessableEntity {
		return errors.New(response.Message + "\nnothing has changed")
	}
	return err
}

const (
	trialTimeout   = 30 * time.Second // how long nodes get to load a version before it is deployed
	rolloutTimeout = 10 * time.Second // how long nodes get to switch to a version after it is deployed
)

// deploy asks all nodes to load a version, and then switches them to that version. A rollback to the
// previous version skips the D1 migrations.
func (pc *projectClient) deploy(ctx context.Context, version string, percent int, rollback bool) error {
	last, err := pc.getProject(ctx)
	if err != nil {
		return err
	}
	if err := pc.runTrial(ctx, version); err != nil {
		return err
	}
	var now deployments.DeployResponse
	query := url.Values{"version": {version}, "percent": {strconv.Itoa(percent)}, "after": {strconv.Itoa(last.Deployed.Number)}}
	query.Set("rollback", strconv.FormatBool(rollback))
	if err := pc.call(ctx, http.MethodPost, "/deploy", query, &now); err != nil {
		return err
	}
	for _, m := range now.Migrations {
		if m.Edited {
			printf(pc.progress, "warning: skipped %s: the D1 database %s (%s) has applied a different file with that name. "+
				"Put the change in a new file.\n", m.Name, m.Database, m.Binding)
		} else {
			printf(pc.progress, "Applied %s to the D1 database %s (%s).\n", m.Name, m.Database, m.Binding)
		}
	}
	if err := pc.awaitRollout(ctx, now.Number); err != nil {
		return err
	}
	if now.Percent > 0 {
		return pc.node.Printf(now, "%d%% of %s run version %s, and the rest %s.\n", now.Percent, pc.name, now.Version[:12], now.Rest[:12])
	}
	return pc.node.Printf(now, "%s runs version %s.\n", pc.name, now.Version[:12])
}

// runTrial asks all nodes to load a version without switching to it. It fails if any node cannot
// load the version. If a node does not report within trialTimeout, runTrial only prints a warning.
func (pc *projectClient) runTrial(ctx context.Context, version string) error {
	var started deployments.TrialLoadRequest
	if err := pc.call(ctx, http.MethodPost, "/trial", url.Values{"version": {version}}, &started); err != nil {
		return err
	}
	var pending []string
	err := pc.pollTrial(ctx, trialTimeout, func(now deployments.TrialLoadStatus) (bool, error) {
		pending = now.Pending
		switch failed := slices.IndexFunc(now.Reports, func(r deployments.TrialLoadReport) bool { return r.Error != "" }); {
		case now.Number < started.Number: // the node has not seen our trial yet
			return false, nil
		case now.Number > started.Number:
			return false, errors.New("another deployment is in progress; nothing has changed. Check 'holdfast versions' and try again")
		case failed >= 0:
			r := now.Reports[failed]
			return false, fmt.Errorf("node %s cannot run version %s: %s\nnothing has changed", r.Node, version[:12], r.Error)
		}
		return len(now.Pending) == 0, nil
	})
	if errors.Is(err, errPollTimeout) {
		printf(pc.progress, "warning: no report after %v from %s; deploying anyway. A node switches once it has loaded the version. "+
			"Nodes with --script, or without JavaScript, never do.\n", trialTimeout, strings.Join(pending, ", "))
		return nil
	}
	return err
}

// awaitRollout waits until every node that reports its status runs the given deployment. If some
// nodes have not switched after rolloutTimeout, it prints a warning and returns nil.
func (pc *projectClient) awaitRollout(ctx context.Context, number int) error {
	var late []string
	err := pc.pollTrial(ctx, rolloutTimeout, func(now deployments.TrialLoadStatus) (bool, error) {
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

// pollTrial polls the nodes' reports until done returns true. On timeout it returns errPollTimeout.
func (pc *projectClient) pollTrial(ctx context.Context, timeout time.Duration, done func(deployments.TrialLoadStatus) (bool, error)) error {
	for began := time.Now(); time.Since(began) < timeout; {
		var now deployments.TrialLoadStatus
		if err := pc.call(ctx, http.MethodGet, "/trial", nil, &now); err != nil {
			return err
		}
		if over, err := done(now); over || err != nil {
			return err
		}
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
	}
	return errPollTimeout
}

func (pc *projectClient) changeSecret(ctx context.Context, method, name string, value []byte, done string) error {
	path := "/projects/" + url.PathEscape(pc.name) + "/secrets/" + url.PathEscape(name)
	var now deployments.SecretResponse
	if err := pc.node.Send(ctx, method, path, value, &now); err != nil {
		return err
	}
	if now.Warning != "" {
		printf(pc.progress, "warning: %s\n", now.Warning)
	} else if err := pc.awaitRollout(ctx, now.Number); err != nil {
		return err
	}
	return pc.node.Printf(now, "%s %s.\n", name, done)
}

// projectCommand adds the --project flag and the admin flags to c, and sets its action.
func projectCommand(
	s cmd.IOStreams, c *cobra.Command, run func(ctx context.Context, p *projectClient, args []string) error,
) *cobra.Command {
	name := c.Flags().String("project", "", "project name; optional if the cluster has only one project")
	return command.Admin(command.Streams(s), c, func(ctx context.Context, node *command.AdminClient, args []string) error {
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
