// Package loadgen generates closed-loop and open-loop HTTP/1.1 load on Linux.
//
// The generator shares its CPUs with the servers that it measures. Like wrk, it therefore runs a few
// epoll loops, and costs one write and one read per request.
//
// In an open loop, latency is measured from the time at which a request was due. A request that
// waits for a connection, or for the generator itself, thus counts as slow instead of being omitted.
package loadgen
