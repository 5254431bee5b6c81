package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Metadata is a small named value that the control group replicates to all nodes.
type Metadata = table.Metadata

// ErrMetadataConflict means that the entry's revision is not the one the writer expected.
var ErrMetadataConflict = errors.New("cluster: metadata was modified concurrently")

// ErrMetadataRejected means that a write exceeds a limit or needs a higher feature level.
var ErrMetadataRejected = errors.New("cluster: metadata write rejected")

// Metadata returns the local copy of the cluster's metadata by name, and a channel that is closed
// at the next change. The copy may be slightly stale, but does not go back across a restart. The
// caller must not modify it.
func (n *Node) Metadata() (entries map[string]Metadata, changed <-chan struct{}) {
	all, changed := n.control.Metadata()
	return all.ByName, changed
}

// WriteMetadata replaces the named entry if it has the given revision (0 if it must not exist). An
// empty body deletes the entry.
//
// It returns ErrMetadataConflict if the entry has another revision and value, and
// ErrMetadataRejected if the write is not allowed. If ctx ends, or no control leader responds within
// 10 s, the error wraps the context error and the outcome is unknown; the call can be retried.
func (n *Node) WriteMetadata(ctx context.Context, name string, revision uint64, body []byte) error {
	req := table.WriteMetadata{Name: name, Revision: revision, Body: body}
	resp, err := n.callLeader(ctx, peerRequest{Write: &req}, func() control.Response { return n.control.WriteMetadata(req) })
	switch {
	case err != nil:
		return fmt.Errorf("cluster: write metadata %q: %w", name, err)
	case resp.Conflict:
		return fmt.Errorf("%w: %s", ErrMetadataConflict, name)
	case resp.Rejected != "":
		return fmt.Errorf("%w: %s", ErrMetadataRejected, resp.Rejected)
	}
	return nil
}
