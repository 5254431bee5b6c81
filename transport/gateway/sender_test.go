package gateway

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

type fakeObserver struct {
	sent bool
	gone bool
	slow bool
}

func (e *fakeObserver) closeSent()        { e.sent = true }
func (e *fakeObserver) writeFailed(error) { e.gone = true }
func (e *fakeObserver) stalled()          { e.slow = true }
func (e *fakeObserver) reading()          {}

// withSender runs f with an unconnected sender, and checks that it releases all memory.
func withSender(t *testing.T, f func(s *frameSender, observer *fakeObserver)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		l, observer := membudget.New(membudget.DefaultLimit), new(fakeObserver)
		cfg := &Config{QueueFrames: 3, QueueBytes: 1000, StallTimeout: time.Second}
		s := &frameSender{writers: newWriterPool(&running, func(int, int) {}), observer: observer, cfg: cfg}
		s.queue.account = l.Open(membudget.Messages, netip.Addr{}, func() {})
		f(s, observer)
		s.release()
		running.Wait()
		if held := l.Total(); held != 0 {
			t.Errorf("the memory budget has %d bytes when the sender has ended", held)
		}
	})
}

// connected connects the sender. The returned function disconnects it and returns its output.
func connected(t *testing.T, s *frameSender) func() string {
	t.Helper()
	near, far := net.Pipe()
	var got bytes.Buffer
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(&got, far) })
	s.connect(near)
	return func() string {
		synctest.Wait()
		near.Close()
		reading.Wait()
		return got.String()
	}
}

func TestSenderEndsWithItsCloseFrame(t *testing.T) {
	withSender(t, func(s *frameSender, observer *fakeObserver) {
		s.send(frame{bytes: []byte("a")})
		s.send(frame{bytes: []byte("b")})
		all := connected(t, s)
		synctest.Wait()
		s.close([]byte("close"))
		s.close([]byte("again"))
		s.send(frame{bytes: []byte("late")})
		synctest.Wait()
		s.ping()
		if got := all(); got != "abclose" || !observer.sent || observer.gone {
			t.Errorf("sent %q, reported %+v, want abclose, and that it was sent", got, *observer)
		}
	})
}

// Once a slow consumer's frames have been dropped, it receives nothing but the Close frame.
func TestSenderLeavesNoGap(t *testing.T) {
	withSender(t, func(s *frameSender, observer *fakeObserver) {
		for range 4 {
			s.send(frame{bytes: []byte("x")})
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if !observer.slow {
			t.Error("the stall was not reported")
		}
		s.send(frame{bytes: []byte("after the gap")})
		s.close(encodeClose(websocket.CloseNormalClosure, "the object has said all")) // must be ignored
		want := string(encodeClose(websocket.CloseTryAgainLater, reasonSlow))
		if got := connected(t, s)(); got != want {
			t.Errorf("sent %q, want %q", got, want)
		}
	})
}

// The sender writes nothing more after a write fails.
func TestSenderStopsAfterWriteError(t *testing.T) {
	withSender(t, func(s *frameSender, observer *fakeObserver) {
		near, far := net.Pipe()
		far.Close()
		s.connect(near)
		s.send(frame{bytes: []byte("a")})
		synctest.Wait()
		if !observer.gone || s.state != sendStopped || s.writing {
			t.Errorf("after a failed write: reported %+v, state %d, writing %t", *observer, s.state, s.writing)
		}
		near.Close()
	})
}
