// Command quiz is an example game backend: a Holdfast node with three classes. Players meet in a
// lobby, answer questions in a room, and are ranked on a daily leaderboard.
package main

import (
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

func main() { cmd.Main(cmd.Program{Name: "quiz", Classes: classes()}) }

// classes returns the program's classes, keyed by the name used in URLs.
func classes() map[string]actor.Class {
	lobby := actor.ClassOf(NewLobby)
	lobby.Example = &actor.Example{Description: "Where players meet. Open it in a browser to play.", Method: http.MethodGet, Path: "main/"}
	return map[string]actor.Class{
		"Lobby": lobby,
		"Room":  actor.ClassOf(NewRoom, actor.Method(finishQuiz, (*Room).Finish).Internal()),
		"Leaderboard": actor.ClassOf(NewLeaderboard,
			actor.Method(recordScores, (*Leaderboard).Record).Internal(), // clients must not submit scores
			actor.Method("top", (*Leaderboard).Top),
			actor.Method("history", (*Leaderboard).History)),
	}
}
