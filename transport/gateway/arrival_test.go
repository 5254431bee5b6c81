package gateway

import (
	"bytes"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// The account is charged exactly the size of the message.
func TestArrivals(t *testing.T) {
	const most = 1 << 20
	l := membudget.New(membudget.DefaultLimit)
	account := l.Open(membudget.Messages, netip.Addr{}, func() {})
	a := newArrivals(t.Context(), most)
	var p pulse
	for _, size := range []int{0, 1, scratchBytes - 1, scratchBytes, scratchBytes + 1, maxPartSize, most} {
		want := bytes.Repeat([]byte{'m'}, size)
		got, err := a.read(bytes.NewReader(want), account, &p)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("a message of %d bytes arrives with %d, %v", size, len(got), err)
		}
		if held := l.Total(); held != int64(size) {
			t.Errorf("the ledger has %d bytes of a message of %d", held, size)
		}
		account.Add(-int64(size))
	}
	if _, err := a.read(strings.NewReader(strings.Repeat("m", most+1)), account, &p); !errors.Is(err, problem.ErrMessageTooLarge) {
		t.Errorf("a message that is too large: %v, want %v", err, problem.ErrMessageTooLarge)
	}
	if held := l.Total(); held != 0 || p.arrives.Load() != arrivalNone {
		t.Errorf("%d bytes are held of a message that is too large, and it arrives: %t", held, p.arrives.Load() != arrivalNone)
	}
}
