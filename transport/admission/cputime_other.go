//go:build !unix

package admission

import "time"

// ProcessorTime is not measured, so prompt rejections have only their fixed allowance.
func ProcessorTime() time.Duration { return 0 }
