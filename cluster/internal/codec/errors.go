package codec

import (
	"errors"
	"fmt"
	"runtime/debug"
)

var (
	// ErrUnknownVersion means that data has an unsupported format, usually from a newer release.
	ErrUnknownVersion = errors.New("cluster: unknown format version")
	// ErrCorrupt means that data on disk is damaged.
	ErrCorrupt = errors.New("cluster: data on disk is damaged")
	// ErrDataLoss means that the files are intact but inconsistent with each other, so that
	// acknowledged writes are missing.
	ErrDataLoss = errors.New("cluster: acknowledged writes are missing")
)

// RecoverCorrupt runs f and converts a panic into ErrCorrupt. Storage libraries panic on damaged
// files, and reading a truncated memory-mapped file causes a memory fault. The first argument
// describes the files for the error message.
func RecoverCorrupt(what string, f func() error) (err error) {
	before := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(before)
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("cluster: read %s: %w: %v", what, ErrCorrupt, r)
		}
	}()
	return f()
}
