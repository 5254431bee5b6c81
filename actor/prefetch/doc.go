// Package prefetch asks the processor to load memory into its cache. It is not a stable API.
//
// A node with thousands of sockets touches each one a few dozen times per second, so their state is
// rarely in the cache. Reading a large struct field by field then waits for one cache line after
// another, about 140 ns each on a cloud server. A prefetch requests all of them at once.
//
// A prefetch is only a hint. It cannot fault, is not a read in the sense of the Go memory model, and
// does nothing on architectures other than amd64 and arm64. Add one only where a profile shows the miss.
package prefetch
