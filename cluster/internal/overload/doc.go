// Package overload measures how long runnable goroutines wait for a processor, so that failure
// detectors can tell a busy process from a failed peer or disk.
package overload
