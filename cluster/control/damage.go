package control

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// verifyLog decodes the whole log, so that corruption surfaces here instead of as a panic on one of
// raft's goroutines.
func verifyLog(store Store) error {
	first, err := store.FirstIndex()
	if err != nil {
		return fmt.Errorf("cluster: read control group: %w: %w", codec.ErrCorrupt, err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return fmt.Errorf("cluster: read control group: %w: %w", codec.ErrCorrupt, err)
	}
	for i := first; i > 0 && i <= last; i++ {
		var l raft.Log
		if err := store.GetLog(i, &l); err != nil {
			return fmt.Errorf("cluster: read entry %d of the control group: %w: %w", i, codec.ErrCorrupt, err)
		}
		if l.Index != i {
			return fmt.Errorf("cluster: read entry %d of the control group: found index %d: %w", i, l.Index, codec.ErrCorrupt)
		}
		switch l.Type {
		case raft.LogCommand:
			if _, err := table.DecodeCommand(l.Data); err != nil {
				return fmt.Errorf("cluster: read entry %d of the control group: %w", i, err)
			}
		case raft.LogConfiguration:
			raft.DecodeConfiguration(l.Data) // panics on corruption
		default:
		}
	}
	return nil
}
