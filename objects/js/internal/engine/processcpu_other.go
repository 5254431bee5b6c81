//go:build !unix

package engine

import "time"

func processCPU() (used time.Duration, ok bool) { return 0, false }
