//go:build !unix

package admission

import "time"

// processorTime is not measured, so prompt rejections have only their fixed allowance.
func processorTime() time.Duration { return 0 }
