package sqlstorage

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

func TestClub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		club := actortest.NewObject(t, Class(), nil)
		want := func(method, body, want string) {
			t.Helper()
			status, response, err := club.Call("POST", "/"+method, body)
			if response = strings.TrimSpace(response); err != nil || (want != "" && response != want) {
				t.Errorf("%s %s = %d %s, %v, want %s", method, body, status, response, err, want)
			}
		}
		want("play", `{"player":"ada","points":3}`, "1")
		want("play", `{"player":"bob","points":4}`, "2")
		want("play", `{"player":"ada","points":2}`, "3")
		want("best", `2`, `[{"player":"ada","points":5},{"player":"bob","points":4}]`)
		want("give", `{"from":"ada","to":"bob","points":2}`, "")
		want("give", `{"from":"ada","to":"eve","points":2}`, "")
		want("best", `2`, `[{"player":"bob","points":6},{"player":"ada","points":3}]`)
		want("members", "", "2")
		want("say", `{"player":"eve","text":"good game, everybody"}`, "")
		want("search", `"game"`, `[{"player":"eve","text":"good game, everybody"}]`)

		next := Class()
		next.Version, next.Migrate = 1, Migrate
		club.Upgrade(next)
		want("best", `1`, `[{"player":"bob","points":6}]`)
	})
}
