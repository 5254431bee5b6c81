package podfault

import (
	"os"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		runRole()
		return
	}
	goleak.VerifyTestMain(m)
}
