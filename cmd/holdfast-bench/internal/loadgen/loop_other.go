//go:build !linux

package loadgen

import (
	"context"
	"errors"
)

func runLoop(context.Context, *plan, int) ([]Result, error) {
	return nil, errors.New("the load generator needs Linux")
}
