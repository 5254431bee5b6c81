// Package demos serves the demo pages of the holdfast binary. It is not a stable API.
//
//	/                 the home page, with the demos and the node's classes
//	/demos/arena      the game template in arena, with its own page
//	/demos/chat       a chat on the class of package chat
//	/demos/tictactoe  a game on GameSession
//	/demos/document   a shared text on DocumentEditor
//
// The pages are templates in pages, and their scripts and styles are in static. There is no build
// step. The scripts reach objects through the client library that the node serves, and have no
// other access to the node. objects/DESIGN.md has the design.
package demos
