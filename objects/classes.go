package objects

import (
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Classes returns the built-in classes, keyed by the names used in URLs.
func Classes() map[string]actor.Class {
	sessions := actor.ClassOf(newUserSession, actor.Method(expire, (*userSession).expire).Internal())
	locks := actor.ClassOf(newCoordinationService, actor.Method(expire, (*coordinationService).deleteLock).Internal())
	return map[string]actor.Class{
		"Counter": {New: newCounter, Example: &actor.Example{
			Description: "A counter for votes, clicks and rate limits.", Method: http.MethodPost, Path: "clicks/increment",
		}},
		"UserSession": withExample(sessions, actor.Example{
			Description: "User sessions that expire.", Method: http.MethodPost, Path: "ada/session",
			Body: `{"userId":"ada","data":{"theme":"dark"}}`,
		}),
		"ChatRoom": {New: newChatRoom, Example: &actor.Example{
			Description: "A WebSocket chat room with history.",
			Method:      http.MethodPost, Path: "lobby/messages", Body: `{"username":"ada","text":"hello"}`,
		}},
		"DocumentEditor": {New: newDocumentEditor, Example: &actor.Example{
			Description: "A text that several people edit at the same time.", Method: http.MethodGet, Path: "notes/document",
		}},
		"GameSession": {New: newGameSession, Example: &actor.Example{
			Description: "A game of tic-tac-toe for two.", Method: http.MethodGet, Path: "table-1/state",
		}},
		"CoordinationService": withExample(locks, actor.Example{
			Description: "Locks that expire, and queues.", Method: http.MethodPost, Path: "jobs/lock",
			Body: `{"key":"nightly","ownerId":"worker-1","ttl":60000}`,
		}),
		"EventStore": {New: newEventStore, Example: &actor.Example{
			Description: "An append-only log with projections.", Method: http.MethodPost, Path: "orders/events",
			Body: `{"eventType":"OrderPlaced","data":{"item":"tea"}}`,
		}},
	}
}

func withExample(class actor.Class, example actor.Example) actor.Class {
	class.Example = &example
	return class
}
