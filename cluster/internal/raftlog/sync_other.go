//go:build !linux

package raftlog

import "github.com/cockroachdb/pebble/v2/vfs"

func withYieldingSync(fs vfs.FS) vfs.FS { return fs }
