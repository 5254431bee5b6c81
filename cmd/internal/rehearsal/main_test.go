package rehearsal

import (
	"flag"
	"testing"

	"go.uber.org/goleak"
)

var (
	launchTime = flag.Duration("launch", 0, "run TestLaunch for this long")
	launchBots = flag.Int("bots", 90, "concurrent players in TestLaunch")
	days       = flag.Int("days", 0, "run TestDays for this many days of virtual time, instead of three hours")
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
