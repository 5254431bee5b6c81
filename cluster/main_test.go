package cluster

import (
	"testing"

	"go.uber.org/goleak"
)

// memberlist's Shutdown does not wait for a running probe, which ends within a second.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// seedCount reduces the number of seeds under -short.
func seedCount(all uint64) uint64 {
	if testing.Short() {
		return (all + 5) / 6
	}
	return all
}
