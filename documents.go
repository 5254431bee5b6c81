package holdfast

import (
	"context"

	"github.com/holdfast-dev/holdfast/cluster"
)

// Metadata is a small text on which all nodes of a cluster agree.
type Metadata = cluster.Document

// What is known of a document that was not written.
var (
	ErrMetadataConflict = cluster.ErrDocumentChanged // somebody else was faster
	ErrMetadataRejected = cluster.ErrDocumentRefused // it can never be written; the error says why
)

// Metadata returns small texts on which all nodes of the cluster agree, by name, and a channel
// that is closed when they change. They are the program's: what one node writes, all get within
// a moment, and those that start later know it, too. The caller must not change them.
func (n *Node) Metadata() (documents map[string]Metadata, changed <-chan struct{}) {
	return n.cluster.Documents()
}

// PutMetadata replaces the document of that revision; 0: there is none yet. An empty body takes it
// away. A document has at most 256 KiB, and there are at most 64: what is large belongs into an
// object. The error is [ErrDocumentChanged] if somebody else was faster, or [ErrDocumentRefused]. After any
// other it may have been written, and the same call again tells.
func (n *Node) PutMetadata(ctx context.Context, name string, revision uint64, body []byte) error {
	return n.cluster.WriteDocument(ctx, name, revision, body)
}
