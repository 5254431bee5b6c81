package objects

import (
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Classes returns the built-in classes, keyed by the names used in URLs.
func Classes() map[string]actor.Class {
	return map[string]actor.Class{
		"Counter": {New: newCounter, Intro: &actor.Intro{
			About: "A counter for votes, clicks and rate limits.", Method: http.MethodPost, Path: "clicks/increment",
		}},
		"UserSession": {New: newUserSession, Intro: &actor.Intro{
			About: "User sessions that expire.", Method: http.MethodPost, Path: "ada/session",
			Body: `{"userId":"ada","data":{"theme":"dark"}}`,
		}},
		"ChatRoom": {New: newChatRoom, Intro: &actor.Intro{
			About: "A WebSocket chat room with history.", Method: http.MethodPost, Path: "lobby/messages", Body: `{"username":"ada","text":"hello"}`,
		}},
		"DocumentEditor": {New: newDocumentEditor, Intro: &actor.Intro{
			About: "A text that several people edit at the same time.", Method: http.MethodGet, Path: "notes/document",
		}},
		"GameSession": {New: newGameSession, Intro: &actor.Intro{
			About: "A game of tic-tac-toe for two.", Method: http.MethodGet, Path: "table-1/state",
		}},
		"CoordinationService": {New: newCoordinationService, Intro: &actor.Intro{
			About: "Locks that expire, and queues.", Method: http.MethodPost, Path: "jobs/lock",
			Body: `{"key":"nightly","ownerId":"worker-1","ttl":60000}`,
		}},
		"EventStore": {New: newEventStore, Intro: &actor.Intro{
			About: "An append-only log with projections.", Method: http.MethodPost, Path: "orders/events",
			Body: `{"eventType":"OrderPlaced","data":{"item":"tea"}}`,
		}},
	}
}
