package transport

import (
	"slices"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// When a node regains ownership, messages in transit must not overtake those lost in the previous
// epoch.
func TestNoReorderingAfterLoss(t *testing.T) {
	inCluster(t, relay.Config{Heartbeat: 10 * time.Second}, gateway.Config{}, "a b", func(f *testCluster) {
		b := f.nodes["b"]
		c := b.open("r", "")
		say := func(text string) {
			if err := c.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		b.stall(true) // b can send to the owner, but receives nothing
		say("first")
		f.own("a")
		say("second") // dropped, because its stream has ended
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			_, _, _ = b.tryOpen("r", "") // the object accepts it even if the handshake fails
		}()
		time.Sleep(100 * time.Millisecond)
		say("third")
		b.stall(false)
		<-answered
		time.Sleep(5 * time.Second)
		if got, want := f.saw("got "), []string{"got first", "got second", "got third"}; !slices.Equal(got, want) {
			t.Errorf("the object heard %q, want %q", got, want)
		}
	})
}
