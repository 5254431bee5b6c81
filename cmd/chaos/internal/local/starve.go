package local

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// A starved process runs for starvedShare of every starvedSlice.
const (
	starvedSlice = 50 * time.Millisecond
	starvedShare = 5 * time.Millisecond
)

// starve lets processes run for a tenth of the time, as on an overloaded machine.
func starve(_ context.Context, _ *Cluster, victims []*node) (plan.Undo, error) {
	starving, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() {
		var err error
		for err == nil {
			err = plan.Parallel(victims, sendSignal(syscall.SIGSTOP))
			if !loadclient.Pause(starving, starvedSlice-starvedShare) {
				break
			}
			err = errors.Join(err, plan.Parallel(victims, sendSignal(syscall.SIGCONT)))
			if !loadclient.Pause(starving, starvedShare) {
				break
			}
		}
		ended <- err
	}()
	return func(context.Context) error {
		cancel()
		return errors.Join(<-ended, plan.Parallel(victims, sendSignal(syscall.SIGCONT)))
	}, nil
}
