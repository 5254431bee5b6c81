package raftnet

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/cluster/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// seedCount returns all, or a fraction of it in short mode.
func seedCount(all uint64) uint64 {
	if testing.Short() {
		return (all + 5) / 6
	}
	return all
}

func needsFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}
