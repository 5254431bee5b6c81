// Package game is a real-time game for four players, with wallets, matchmaking, a chat and a leaderboard.
//
//	player.go  a player's wallet and only socket; clients reach no other class
//	lobby.go   matchmaking
//	room.go    one match: the 20 Hz loop and the payout
//	world.go   the rules, without any I/O
//	hall.go    the chat and the leaderboard
//
// A stake travels by durable calls, each of which takes effect exactly once:
//
//	Player.Play → Lobby.Reserve → Room.Join → Player.Seat … Room.Finish → Player.Settle
package game
