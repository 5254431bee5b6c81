package node

import (
	"strings"
	"testing"
)

func TestAllocateResources(t *testing.T) {
	for _, tc := range []struct {
		name   string
		max    int64 // Limits.MemoryBytes
		memory uint64
		files  int
		want   string // error substring, or empty
		bytes  int64
		conns  int
	}{
		{"no limits", 0, 0, 0, "", 1 << 30, 65536},
		{"a container of 2 GiB", 0, 2 << 30, 0, "", 1 << 30, 65536},
		{"a container of 512 MiB", 0, 512 << 20, 0, "", 256 << 20, 16384},
		{"explicit budget", 300 << 20, 512 << 20, 0, "", 300 << 20, 19200},
		{"explicit budget too large", 500 << 20, 512 << 20, 0, "Limits.MemoryBytes", 0, 0},
		{"few files", 0, 0, 1024, "", 1 << 30, 512},
		{"20,000 files", 0, 0, 20000, "", 1 << 30, 17184},
		{"too few files", 0, 0, 1023, "ulimit -n", 0, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cfg := &Config{}
			cfg.MemoryBytes, cfg.ProcessBytes = tc.max, tc.memory
			err := cfg.allocateResources(tc.files)
			if tc.want != "" {
				if err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("allocateResources = %v, want an error with %s", err, tc.want)
				}
				return
			}
			if err != nil || cfg.MemoryBytes != tc.bytes || cfg.resources.connections != tc.conns {
				t.Errorf("allocateResources = %v: %d bytes, %d connections, want %d and %d", err, cfg.MemoryBytes, cfg.resources.connections, tc.bytes, tc.conns)
			}
		})
	}
}
