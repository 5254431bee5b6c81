package devscript

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// bundleCluster runs nodes as child processes that watch one bundle file per project.
type bundleCluster struct {
	nodes   *devserver.Cluster
	files   []string
	started bool
}

// newBundleCluster prepares the nodes without starting them. The first successful Run starts them.
func newBundleCluster(s *Server, data string, allow []netip.Prefix) (*bundleCluster, error) {
	executable, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locate the executable: %w", err)
	}
	c, flags := new(bundleCluster), []string{"--shards", "16", "--auth", "none"}
	for i := range s.Projects {
		c.files = append(c.files, filepath.Join(data, fmt.Sprintf("script-%d.bundle", i+1)))
		flags = append(flags, "--script", c.files[i])
	}
	for _, network := range allow {
		flags = append(flags, "--js-fetch-allow", network.String())
	}
	c.nodes, err = devserver.NewCluster(s.Options, filepath.Join(data, "cluster"), devserver.Program{Path: executable, Flags: flags})
	return c, err
}

// Run implements bundleRunner.
func (c *bundleCluster) Run(ctx context.Context, bundles ...*bundle.Bundle) error {
	err := deployments.CheckDistinct(bundles)
	packed := make([][]byte, len(bundles))
	for i := 0; err == nil && i < len(bundles); i++ {
		if err = deployments.Validate(ctx, bundles[i]); err == nil {
			packed[i], err = bundles[i].Pack()
		}
	}
	for i := 0; err == nil && i < len(bundles); i++ {
		err = deployments.WriteFile(c.files[i], packed[i])
	}
	if err == nil && !c.started { // later, the nodes reload the files
		err = c.nodes.Restart(ctx)
		c.started = err == nil
	}
	return err
}
