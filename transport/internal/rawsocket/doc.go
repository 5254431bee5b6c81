// Package rawsocket makes non-blocking system calls on a TCP connection's descriptor.
//
// syscall.RawConn does the same, but reaches the descriptor through two more heap objects, which cost
// two cache misses per call on a node with thousands of sockets. A [Handle] is embedded in its user
// and holds the descriptor itself. The descriptor's number can be reused as soon as the connection is
// closed, so [Conn.Close] first revokes the handle.
//
// Handles work only on Linux.
package rawsocket
