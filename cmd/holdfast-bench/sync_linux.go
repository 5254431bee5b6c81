package main

import (
	"fmt"
	"os"
	"syscall"
)

// syncData makes the file's data durable without syncing its timestamps.
func syncData(file *os.File) error {
	if err := syscall.Fdatasync(int(file.Fd())); err != nil {
		return fmt.Errorf("fdatasync: %w", err)
	}
	return nil
}
