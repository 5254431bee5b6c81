// Command quiz is a game backend: players meet in a lobby, answer questions in a room, and
// the best of the day are on a leaderboard. It is a Holdfast node with three classes of its own.
package main

import (
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

func main() { cmd.Main(cmd.Program{Name: "quiz", Classes: classes()}) }

// classes returns what the objects run, by the names in their addresses.
func classes() map[string]actor.Class {
	return map[string]actor.Class{
		"Lobby": {New: NewLobby, Example: &actor.Example{
			Description: "Where players meet. Open it in a browser to play.", Method: http.MethodGet, Path: "main/",
		}},
		"Room": {New: NewRoom},
		"Leaderboard": actor.ClassOf(NewLeaderboard,
			actor.Method("record", (*Leaderboard).Record).Internal(), // or players would write it themselves
			actor.Method("top", (*Leaderboard).Top),
			actor.Method("history", (*Leaderboard).History)),
	}
}
