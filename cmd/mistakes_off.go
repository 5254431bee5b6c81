//go:build !faults

package cmd

import "github.com/holdfast-dev/holdfast"

// makeMistakes changes nothing: this program cannot be broken on purpose.
func makeMistakes(*holdfast.Config, IOStreams) error { return nil }
