package cluster

import (
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/fault"
)

// requireFaults skips the test unless bug injection is compiled in.
func requireFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}
