//go:build faults

package host_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/host"
)

func TestDurableCallBugsAreDetected(t *testing.T) {
	for name, bug := range map[string]fault.Fault{"LateReceipt": fault.LateReceipt, "LateSend": fault.LateSend} {
		if len(loseEveryCommit(t, host.Config{}.WithFaults(bug))) == 0 {
			t.Errorf("%s was not detected", name)
		}
	}
}
