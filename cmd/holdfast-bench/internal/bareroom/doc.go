// Package bareroom is the baseline of the rooms benchmark. It plays the game of package gameloop
// with the least work that Linux allows: one read per input, one write per player and tick, and the
// game's JSON encoding.
//
// One goroutine runs all rooms. There is no storage, isolation, flow control or validation. The
// number of rooms that it holds is therefore an upper limit for a real server with that protocol.
package bareroom
