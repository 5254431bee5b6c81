// Package objects implements the seven built-in classes of the holdfast binary. They can be used as
// they are, or read as examples of durable objects in Go. [Classes] returns them.
//
//	Counter              the smallest class
//	UserSession          many small records that expire
//	ChatRoom             WebSockets, broadcast and a limited history
//	GameSession          a two-player game that survives reconnects
//	DocumentEditor       collaborative editing with operational transformation
//	CoordinationService  locks with fencing tokens, and priority queues
//	EventStore           an append-only log with projections and snapshots
//
// The comment on each type lists its routes, socket messages and storage keys. The same classes
// exist in TypeScript in deploy/examples/typescript.
//
// # Responses
//
// Results are sent as JSON. Rejected requests and unknown paths get a plain-text error. A body that
// is malformed or too large gets an error in the runtime's format,
// {"error":{"code","message","id"}}. An invalid socket message gets {"type":"error","message"}, and
// a message of an unknown type is ignored. Rejected input changes nothing.
//
// Client JSON is returned as it was sent, with the same key order and number formatting.
//
// # Authenticated clients
//
// If a client has an identity, the classes use its subject and ignore the user that the client names:
//
//	ChatRoom             "username"
//	CoordinationService  "ownerId" of a lock
//	UserSession          "userId"; a client can read and delete only its own sessions
//	GameSession          the player's ID; nobody can take over another player's moves
//	DocumentEditor       "userId" of each operation and collaborator
//	EventStore           "userId" in the metadata of each event
//
// Counter has no users. An anonymous client can still name any user, so do not allow anonymous
// writes to objects whose users must be genuine.
//
// # Rules and limits
//
// UserSession:
//   - A session expires 24 hours after it was created or last read.
//
// ChatRoom:
//   - A room keeps its last 1,000 messages for up to 7 days.
//   - A page of messages is limited to 1 MiB, and the history sent to a new socket to 64 KiB.
//
// DocumentEditor:
//   - Concurrent operations converge. If two insert at the same position, the text that reached the
//     server first comes first. Text inserted into a concurrently deleted range is kept; the delete
//     is then reported as a replacement of the range, with its splices in "parts".
//   - A socket operation with an "id" is acknowledged by {"type":"ack","id","version","operation"}.
//   - Positions and lengths count UTF-16 code units. The maximum text length is 524,288.
//   - An operation is rejected if it is malformed, is out of range, splits a surrogate pair,
//     contains a lone surrogate, or is more than 1,000 versions old.
//   - A document has at most 2,000 collaborators, each with about 4,000 bytes for cursor and
//     selection.
//
// GameSession:
//   - A game admits two players, and a new player gets whichever of X and O is not taken.
//   - The game pauses while a player is disconnected, and resumes with the same player to move.
//   - A position is an integer from 0 to 8.
//
// CoordinationService:
//   - ttl is a positive number of milliseconds, up to 24 hours. The default is 30 seconds.
//   - Lock keys and queue names in paths are percent-decoded.
//   - Any JSON value can be queued, including null, 0, false and "".
//
// EventStore:
//   - An event that a projection cannot process is rejected and not stored.
//   - "expectedVersion" must be a number, null or absent.
//   - The number of events is unlimited; GET /events streams them.
package objects
