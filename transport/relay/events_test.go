package relay

import (
	"context"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

func TestLinkEnds(t *testing.T) {
	for _, tc := range []struct {
		cause error
		want  End
	}{
		{errLinkIdle, Idle},
		{problem.ErrClosed, Closing},
		{fmt.Errorf("read: %w", os.ErrDeadlineExceeded), Silent},
		{fmt.Errorf("%w: version 9", wire.ErrGarbled), Garbled},
		{io.EOF, Broken},
		{context.Canceled, Broken},
	} {
		if got := endOf(tc.cause); got != tc.want {
			t.Errorf("linkEndOf(%v) = %s, want %s", tc.cause, got, tc.want)
		}
	}
}
