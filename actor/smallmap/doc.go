// Package smallmap provides a map that is cheap while it has few entries. It is not a stable API.
//
// Most objects have only a few sockets. A built-in map keeps room for eight entries, and a lookup
// takes three dependent memory accesses, each of which usually misses the cache on a busy node.
// A short slice takes one.
package smallmap
