package objects_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/objects"
)

// A large room sends one user count for many joins and closes.
func TestLargeRoomCoalescesUserCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := actortest.NewObject(t, objects.Classes()["ChatRoom"], nil)
		var sockets []*actortest.Socket
		for range 150 {
			sockets = append(sockets, room.Dial("/"))
		}
		var want []string
		expect := func(next ...string) {
			t.Helper()
			want = append(want, next...)
			time.Sleep(time.Second)
			synctest.Wait()
			if got := sockets[99].Received(); !slices.Equal(got, want) {
				t.Errorf("the 100th socket received %q, want %q", got, want)
			}
		}
		expect(`{"type":"user_count","count":100}`, `{"type":"user_count","count":150}`)
		for _, socket := range sockets[:60] {
			socket.Close(actor.CloseInfo{Code: 1000}, nil)
		}
		expect(`{"type":"user_count","count":90}`)
	})
}
