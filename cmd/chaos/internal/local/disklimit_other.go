//go:build !linux

package local

import "errors"

func fillDisk(*node) error { return errors.New("disk-full needs Linux") }

func freeDisk(n *node) error { return n.start() }
