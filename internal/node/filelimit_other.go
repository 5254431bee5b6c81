//go:build !unix

package node

// openFileLimit returns 0, meaning unlimited.
func openFiles() int { return 0 }
