//go:build !unix

package node

// openFileLimit returns 0, meaning unlimited.
func openFileLimit() int { return 0 }
