package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

const (
	// healthTimeout is long enough for a hung node to report that it is unhealthy.
	healthTimeout  = 5 * time.Second
	maxHealthBytes = 64 << 10
)

func probePaths() map[string]string {
	return map[string]string{"live": "/livez", "ready": "/readyz", "started": "/startupz"}
}

func newHealthCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health [PROBE]",
		Short: "Run a readiness, liveness or startup probe against one node",
		Long: `Probe the node at --admin and exit with 0 if it passes. PROBE is one of:

  ready    the node should receive client traffic (default)
  live     the node's main loops are making progress
  started  the node has joined its cluster

No token is required. Use this for container health checks in images without curl, and
'holdfast status' for the health of the whole cluster.`,
		Example: `  holdfast health
  holdfast health live --admin 127.0.0.1:8081`,
		ValidArgs: []string{"live\tliveness probe", "ready\treadiness probe", "started\tstartup probe"},
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && probePaths()[args[0]] == "" {
				return command.Usage(errors.New("health accepts at most one argument: live, ready or started"))
			}
			return nil
		},
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		probe := slices.Concat(args, []string{"ready"})[0]
		reason, err := probeHealth(ctx, node, probePaths()[probe])
		if err != nil {
			return err
		}
		if err := node.Printf(healthResult{Probe: probe, Result: reason}, "%s: %s\n", probe, reason); err != nil {
			return err
		}
		if reason != "ok" {
			return fmt.Errorf("the node is not %s", probe)
		}
		return nil
	})
}

// healthResult is the JSON output of the health command.
type healthResult struct {
	Probe  string `json:"probe"`
	Result string `json:"result"` // "ok", or the reason for the failure
}

// probeHealth runs a probe and returns "ok" or the reason for its failure.
func probeHealth(ctx context.Context, c *adminClient, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	response, err := c.Do(ctx, http.MethodGet, path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxHealthBytes))
	if err != nil {
		return "", fmt.Errorf("read response from %s: %w", c.Address, err)
	}
	reason := strings.TrimSpace(string(body))
	yes := response.StatusCode == http.StatusOK && reason == "ok"
	no := response.StatusCode == http.StatusServiceUnavailable && strings.HasPrefix(response.Header.Get("Content-Type"), "text/plain")
	if !yes && !no {
		return "", adminclient.ParseError("the server at "+c.Address+" (--admin)", response.StatusCode, body)
	}
	return reason, nil
}
