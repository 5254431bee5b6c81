//go:build !faults

package cmd

import "github.com/holdfast-dev/holdfast"

// injectBug does nothing without the "faults" build tag.
func injectBug(*holdfast.Config, IOStreams) error { return nil }
