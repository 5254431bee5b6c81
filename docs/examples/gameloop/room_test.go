package gameloop

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// play lets time pass, and returns the last world that the socket has received.
func play(t *testing.T, socket *actortest.Socket, d time.Duration) (world World) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	received := socket.Received()
	if err := json.Unmarshal([]byte(received[len(received)-1]), &world); err != nil {
		t.Fatal(err)
	}
	return world
}

func TestMoveRewindsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := actortest.NewObject(t, Class(), nil)
		ada := room.Dial("/?player=ada")
		if err := ada.Send(`{"dx":1}`); err != nil {
			t.Fatal(err)
		}
		play(t, ada, 1500*time.Millisecond)
		room.Move()
		if world := play(t, ada, time.Second); world.Tick != 50 || world.Players["ada"].X != 50 {
			t.Errorf("tick %d, ada at %d, want 50 and 50", world.Tick, world.Players["ada"].X)
		}
	})
}

func TestFailoverRewindsToTheLastSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := actortest.NewObject(t, Class(), nil)
		ada := room.Dial("/?player=ada")
		play(t, ada, 1500*time.Millisecond)
		room.Failover()
		if world := play(t, ada, interval); world.Tick != 21 {
			t.Errorf("the first tick after the failover is %d, want 21", world.Tick)
		}
	})
}

func TestEmptyRoomStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := actortest.NewObject(t, Class(), nil)
		ada := room.Dial("/?player=ada")
		play(t, ada, 500*time.Millisecond)
		ada.Close(actor.CloseInfo{Code: 1000, Clean: true}, nil)
		time.Sleep(time.Hour)
		if got, want := room.Stored()["world"], `{"tick":10,"players":{}}`; got != want {
			t.Errorf("stored %s, want %s", got, want)
		}
	})
}
