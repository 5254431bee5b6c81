//go:build !linux

package js

// yieldThread does nothing on this platform.
func yieldThread() {}
