// Package players simulates the players of many game rooms on Linux, and measures when ticks arrive.
//
// One thread polls all sockets every millisecond, so a tick costs it one read and an input one write.
// Arrival times are the kernel's receive timestamps, so they do not include the delays of that thread.
package players
