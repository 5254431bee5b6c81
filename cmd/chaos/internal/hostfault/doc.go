// Package hostfault injects clock and network faults inside a node's process. The chaos run writes
// [Conditions] to a file, which the node polls.
package hostfault
