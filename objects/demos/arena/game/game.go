package game

import (
	"embed"
	"io/fs"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Classes returns the game's classes, keyed by the names used in URLs.
func Classes() map[string]actor.Class {
	player := actor.ClassOf(newPlayer,
		actor.OnSocket((*Player).Connect),
		actor.Method("profile", (*Player).Profile),
		actor.Method("rename", (*Player).Rename),
		actor.Method("play", (*Player).Play),
		actor.Method("say", (*Player).Say),
		actor.Method(seat, (*Player).Seat).Internal(),
		actor.Method(settle, (*Player).Settle).Internal())
	player.Channels = []actor.AnyChannel{profile, world, chat, leaders}
	return map[string]actor.Class{
		"ArenaPlayer": player,
		"ArenaLobby":  actor.ClassOf(newLobby, actor.Method(reserve, (*Lobby).Reserve).Internal()),
		"ArenaRoom": actor.ClassOf(newRoom,
			actor.OnSocket((*Room).Watch),
			actor.Method(join, (*Room).Join).Internal(),
			actor.Method(steer, (*Room).Steer).Internal(),
			actor.Method(finish, (*Room).Finish).Internal()),
		"ArenaHall": actor.ClassOf(newHall,
			actor.Method(post, (*Hall).Post).Internal(),
			actor.Method(rank, (*Hall).Rank).Internal()),
	}
}

// Rules says what clients may do. Everything else is denied.
//
//go:embed rules.json
var Rules string

//go:embed web
var files embed.FS

// Web returns the files of the game's page.
func Web() fs.FS {
	web, _ := fs.Sub(files, "web") // fails only for an invalid path
	return web
}

// None is the argument or result of a method that has none.
type None = struct{}

func refuse(code, message string) error {
	return &actor.Error{Status: http.StatusBadRequest, Code: code, Message: message}
}
