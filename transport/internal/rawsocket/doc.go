// Package rawsocket makes non-blocking system calls on a TCP connection's descriptor.
//
// syscall.RawConn does the same, but reaches the descriptor through two more heap objects, which cost
// two cache misses per call on a node with thousands of sockets. A [Handle] is embedded in its user
// and holds the descriptor itself. The descriptor's number can be reused as soon as the connection is
// closed, so [Conn.Close] first revokes the handle.
//
// A connection that has lent its descriptor also leaves Go's network poller, until a read or write has
// to wait. That poller reports input even if no goroutine waits for it, and a busy process takes only
// 128 of its events every 10 ms. Thousands of unneeded events would delay those of Raft and HTTP.
//
// Handles work only on Linux.
package rawsocket
