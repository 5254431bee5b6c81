package chatroom

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

func TestRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := actortest.NewObject(t, Class(), nil)
		ada, grace := room.Dial("/"), room.Dial("/")
		for _, text := range []string{"hello", "bye"} {
			if err := ada.Send(text); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if got := fmt.Sprint(grace.Received()); got != "[1: hello 2: bye]" {
			t.Errorf("grace received %s", got)
		}
		if _, count, err := room.Call("POST", "/count", ""); count != "2\n" || err != nil {
			t.Errorf("count = %s, %v, want 2", count, err)
		}
	})
}
