package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Document is a small text on which all nodes agree.
type Document = table.Document

// ErrDocumentChanged means that a document is not the one that its writer has seen.
var ErrDocumentChanged = errors.New("cluster: the document has changed")

// ErrDocumentRefused means that a document cannot be written like this, and says why.
var ErrDocumentRefused = errors.New("cluster: the document is refused")

// Documents returns what this node knows of the cluster's documents, by name, and a channel
// that is closed when they change. The caller must not change them. They may be a little behind,
// and are never those of before a restart.
func (n *Node) Documents() (documents map[string]Document, changed <-chan struct{}) {
	all, changed := n.control.Documents()
	return all.ByName, changed
}

// WriteDocument replaces a document of that revision, 0 if there is none, and takes it away
// if body is empty. The error is ErrDocumentChanged if there is another one by now, and ErrDocumentRefused if
// it can never be written. After an error that wraps that
// of ctx, or context.DeadlineExceeded after 10 s without a leader of the control group, it may have been
// done; the same call again tells.
func (n *Node) WriteDocument(ctx context.Context, name string, revision uint64, body []byte) error {
	q := table.Write{Name: name, Revision: revision, Body: body}
	answer, err := n.atLeader(ctx, peerRequest{Write: &q}, func() control.Answer { return n.control.Write(q) })
	switch {
	case err != nil:
		return fmt.Errorf("cluster: write document %q: %w", name, err)
	case answer.Conflict:
		return fmt.Errorf("%w: %s", ErrDocumentChanged, name)
	case answer.Refused != "":
		return fmt.Errorf("%w: %s", ErrDocumentRefused, answer.Refused)
	}
	return nil
}
