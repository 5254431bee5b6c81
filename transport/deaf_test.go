package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// A new socket works even if its stream was interrupted by an earlier socket's lost message.
func TestNewSocketOnInterruptedStream(t *testing.T) {
	for _, holder := range []string{"a", "b"} { // local and remote gateway
		t.Run(holder, func(t *testing.T) {
			inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
				watcher := newMember(f.nodes["c"].open("r", ""))
				one := f.nodes[holder].open("r", "")
				f.lose(lostDropped)
				send(t, one, "put one:0")
				synctest.Wait() // the message is lost, and the stream is about to reattach
				f.own("c")
				f.lose(lostNot)
				time.Sleep(time.Second)
				one.Close()
				time.Sleep(time.Second)
				f.own("a")
				time.Sleep(time.Second) // let the close propagate
				two := f.nodes[holder].open("r", "")
				send(t, two, "put two:0")
				time.Sleep(time.Minute)
				if texts := watcher.messages(); len(texts) != 2 {
					t.Errorf("another member heard %q, want both words", texts)
				}
			})
		})
	}
}
