// Package arena is a real-time game for four players, with a lobby. It is the arena demo of the
// holdfast binary, and is meant to be copied: it uses only the public API of package actor.
// docs/guides/game.md explains it step by step.
//
//	world.go  the rules, without any I/O
//	room.go   one game: sockets, the 20 Hz loop, and saving
//	lobby.go  the list of rooms, and matchmaking
package arena

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// Classes returns the game's classes, keyed by the names used in URLs.
func Classes() map[string]actor.Class {
	return map[string]actor.Class{
		"Arena": actor.ClassOf(NewRoom),
		"ArenaLobby": actor.ClassOf(NewLobby,
			actor.Method("match", (*Lobby).Match),
			actor.Method(report, (*Lobby).Report).Internal()), // only rooms may report
	}
}
