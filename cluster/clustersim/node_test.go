package clustersim

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// A node killed at any point of its startup leaks no goroutines.
func TestKillWhileStarting(t *testing.T) {
	type idle struct{}
	classes := map[string]actor.Class{"Idle": actor.ClassOf(func(context.Context, actor.State) (*idle, error) { return &idle{}, nil })}
	Run(t, 1, classes, func(t *testing.T, c *Cluster) {
		a := c.Node("a")
		for after := time.Duration(0); after < 100*time.Millisecond; after += 20 * time.Millisecond {
			a.Kill()
			a.StartAsync()
			time.Sleep(after)
		}
		a.Kill()
		a.Start()
	})
}
