package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// rightChoice returns the correct answer to the open question.
func rightChoice(v View) int {
	for _, q := range questions() {
		if q.Text == v.Question {
			return q.Right
		}
	}
	return -1
}

// lastView returns the last View that a player received.
func lastView(t *testing.T, player *actortest.Socket) (v View) {
	t.Helper()
	synctest.Wait()
	all := player.Received()
	if len(all) == 0 {
		t.Fatal("the player received no message")
	}
	if err := json.Unmarshal([]byte(all[len(all)-1]), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// synctest uses virtual time, so a whole quiz takes milliseconds.
func TestQuiz(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := actortest.NewNode(t, classes()).Object("Room", "a")
		ada, bob := room.Dial("/?player=ada&seat=1"), room.Dial("/?player=bob&seat=2")
		say := func(player *actortest.Socket, number, choice int) {
			t.Helper()
			if err := player.Send(fmt.Sprintf(`{"number":%d,"choice":%d}`, number, choice)); err != nil {
				t.Fatal(err)
			}
		}
		say(ada, 0, 0) // before the first question
		time.Sleep(countdown)
		for number := 1; number <= quizLength; number++ {
			v := lastView(t, ada)
			if v.Number != number {
				t.Fatalf("question %d is open, want %d", v.Number, number)
			}
			if number == quizLength { // nobody answers in time
				time.Sleep(answerTime)
			}
			right := rightChoice(v)
			say(bob, number+1, 0) // not asked yet
			say(ada, number, right)
			say(ada, number, right)       // duplicate
			say(bob, number, (right+1)%3) // wrong
			say(bob, number, right)       // ignored: only the first answer counts
		}
		time.Sleep(time.Second)
		want := []Standing{{Name: "ada", Points: quizLength - 1, Rank: 1}, {Name: "bob", Rank: 2}}
		if v := lastView(t, ada); !v.Over || !slices.Equal(v.Players, want) {
			t.Errorf("at the end ada sees %+v, want %+v", v, want)
		}
		if _, over := ada.Closed(); !over {
			t.Error("the socket is open after the end")
		}
		time.Sleep(resultTTL)
		synctest.Wait()
		if stored := room.Stored(); len(stored) > 0 {
			t.Errorf("the room still stores %v", stored)
		}
	})
}

// The winner is listed first even if it joined last, and different scores have different ranks.
func TestFinalStandings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := actortest.NewNode(t, classes()).Object("Room", "a")
		// The third player has the same name as the second, and a name has one place on the leaderboard.
		players := []*actortest.Socket{
			room.Dial("/?player=ada&seat=1"), room.Dial("/?player=bob&seat=2"), room.Dial("/?player=bob&seat=3"),
		}
		time.Sleep(countdown)
		for number := 1; number <= quizLength; number++ {
			right := rightChoice(lastView(t, players[0]))
			for _, player := range players[min(number-1, len(players)):] { // the players score 1, 2 and 3 points
				if err := player.Send(fmt.Sprintf(`{"number":%d,"choice":%d}`, number, right)); err != nil {
					t.Fatal(err)
				}
			}
			for v := lastView(t, players[0]); v.Number == number && !v.Over; v = lastView(t, players[0]) {
				time.Sleep(time.Second)
			}
		}
		want := []Standing{{Name: "bob", Points: 3, Rank: 1}, {Name: "bob", Points: 2}, {Name: "ada", Points: 1, Rank: 2}}
		if v := lastView(t, players[0]); !v.Over || !slices.Equal(v.Players, want) {
			t.Errorf("the final standings are %+v, want %+v", v.Players, want)
		}
	})
}

func TestLobby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lobby := actortest.NewObject(t, classes()["Lobby"], classes())
		var players []*actortest.Socket
		for i := range roomSize + 1 {
			players = append(players, lobby.Dial(fmt.Sprintf("/?player=p%d", i)))
		}
		synctest.Wait()
		rooms := make(map[string]int)
		room := func(player *actortest.Socket) string {
			return strings.Split(strings.Join(player.Received(), " "), "?")[0]
		}
		for _, player := range players {
			rooms[room(player)]++
		}
		if rooms[room(players[0])] != roomSize || rooms[""] != 1 {
			t.Fatalf("rooms = %v, want one with %d players, and one player who waits", rooms, roomSize)
		}
		time.Sleep(maxWait)
		synctest.Wait()
		if last := room(players[roomSize]); last == "" || rooms[last] > 0 {
			t.Errorf("after maxWait the last player was sent to %q, want a new room", last)
		}
	})
}

func TestLeaderboard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, classes())
		board, room := node.Object("Leaderboard", "today"), `{"room":"`+node.Object("Room", "1").ID().String()+`",`
		const at = `"at":"2000-01-01T00:00:00Z"` // the start time in synctest
		for _, c := range []struct{ path, body, want string }{
			{"/record", room + `"results":[{"player":"bob","points":4},{"player":"ada","points":2}]}`, `{}`},
			{"/record", room + `"results":[{"player":"ada","points":4},{"player":"bob","points":1}]}`, `{}`}, // ada loses the tie
			{"/top", ``, `[{"player":"bob","points":4},{"player":"ada","points":4}]`},
			{"/history", `"ada"`, `[{"player":"ada","points":4,` + at + `},{"player":"ada","points":2,` + at + `}]`},
		} {
			if _, got, err := board.CallAsObject("POST", c.path, c.body); strings.TrimSpace(got) != c.want {
				t.Errorf("%s %s = %s, %v, want %s", c.path, c.body, got, err, c.want)
			}
			board.Crash()
		}
	})
}
