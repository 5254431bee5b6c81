package transport

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor/fault"
)

// needsFaults skips the test unless bug injection is compiled in.
func needsFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}
