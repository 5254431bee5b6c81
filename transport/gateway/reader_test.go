package gateway

import (
	"bytes"
	"errors"
	"net/netip"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// The account is charged exactly the size of the message.
func TestMessageBuffers(t *testing.T) {
	const maxBytes = 1 << 20
	l := membudget.New(membudget.DefaultLimit)
	account := l.Open(membudget.Messages, netip.Addr{}, func() {})
	a := newMessageBuffers(t.Context(), maxBytes)
	var p clientLiveness
	for _, size := range []int{0, 1, scratchBytes - 1, scratchBytes, scratchBytes + 1, maxPartSize, maxBytes} {
		want := bytes.Repeat([]byte{'m'}, size)
		got, err := a.read(bytes.NewReader(want), account, &p)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("a message of %d bytes arrives with %d, %v", size, len(got), err)
		}
		if held := l.Total(); held != int64(size) {
			t.Errorf("the memory budget has %d bytes of a message of %d", held, size)
		}
		account.Add(-int64(size))
	}
	if _, err := a.read(strings.NewReader(strings.Repeat("m", maxBytes+1)), account, &p); !errors.Is(err, problem.ErrMessageTooLarge) {
		t.Errorf("a message that is too large: %v, want %v", err, problem.ErrMessageTooLarge)
	}
	if held := l.Total(); held != 0 || p.message.Load() != messageNone {
		t.Errorf("%d bytes are held of a message that is too large, and it arrives: %t", held, p.message.Load() != messageNone)
	}
}

// A message with endless empty fragments never returns to the reader's loop.
func TestReaderYieldsWithinMessage(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const reads = 4 * stepsPerYield
	r := &socketReader{socket: new(socket), early: make([]byte, reads)}
	var yielded atomic.Bool
	go yielded.Store(true)
	for range reads {
		r.Read(make([]byte, 1))
	}
	if !yielded.Load() {
		t.Errorf("no other goroutine ran during %d reads", reads)
	}
}
