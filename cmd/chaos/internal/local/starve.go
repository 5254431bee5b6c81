package local

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// A starved process runs for so long of each slice of time.
const (
	starvedSlice = 50 * time.Millisecond
	starvedShare = 5 * time.Millisecond
)

// starve lets processes run for a tenth of the time, as on a machine that others use.
func starve(_ context.Context, _ *Cluster, victims []*node) (plan.Undo, error) {
	starving, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() {
		var err error
		for err == nil {
			err = plan.AtOnce(victims, signals(syscall.SIGSTOP))
			if !loadclient.Pause(starving, starvedSlice-starvedShare) {
				break
			}
			err = errors.Join(err, plan.AtOnce(victims, signals(syscall.SIGCONT)))
			if !loadclient.Pause(starving, starvedShare) {
				break
			}
		}
		ended <- err
	}()
	return func(context.Context) error {
		cancel()
		return errors.Join(<-ended, plan.AtOnce(victims, signals(syscall.SIGCONT)))
	}, nil
}
