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

func TestCloseCauses(t *testing.T) {
	for _, tc := range []struct {
		cause error
		want  LinkCloseCause
	}{
		{errLinkIdle, Idle},
		{problem.ErrClosed, Closing},
		{fmt.Errorf("read: %w", os.ErrDeadlineExceeded), TimedOut},
		{fmt.Errorf("%w: version 9", wire.ErrProtocol), ProtocolError},
		{io.EOF, Broken},
		{context.Canceled, Broken},
	} {
		if got := closeCauseOf(tc.cause); got != tc.want {
			t.Errorf("closeCauseOf(%v) = %s, want %s", tc.cause, got, tc.want)
		}
	}
}
