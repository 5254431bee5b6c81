package deployments

import (
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := clustersim.FindLeaks(); code == 0 && err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code) //nolint:forbidigo // TestMain is the main function
}
