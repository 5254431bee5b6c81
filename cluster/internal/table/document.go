package table

import (
	"bytes"
	"fmt"
	"maps"
)

// DocumentLevel is the feature level from which on there are documents.
const DocumentLevel = 5

// Limits of documents. Each node has all of them in memory, and a change goes through
// the log of the control group.
const (
	MaxDocuments         = 64
	MaxDocumentBytes     = 256 << 10
	MaxDocumentNameBytes = 128
)

// Document is a small text on which all nodes agree. What it says is not the cluster's affair.
type Document struct {
	// Revision is greater than that of all changes before, of any document.
	Revision uint64 `json:"revision"`
	Body     []byte `json:"body"`
}

// Documents are those of a cluster. Nobody changes what somebody may read.
type Documents struct {
	Revision uint64              `json:"revision"` // of the last change
	ByName   map[string]Document `json:"by_name,omitempty"`
}

// Write puts a document in the place of the one that the writer has seen.
type Write struct {
	Name string `json:"name"`
	// Revision is the one that the writer has seen; 0: there was no such document.
	Revision uint64 `json:"revision"`
	// Body replaces what the document says. Empty: it is taken away.
	Body []byte `json:"body,omitempty"`
}

// Refusal says why nobody may write that, whatever is there; "": one may.
func (c *Write) Refusal(t *Table) (reason string) {
	_, known := t.Documents.ByName[c.Name]
	switch {
	case c.Name == "" || len(c.Name) > MaxDocumentNameBytes:
		return fmt.Sprintf("a document's name has 1 to %d bytes", MaxDocumentNameBytes)
	case len(c.Body) > MaxDocumentBytes:
		return fmt.Sprintf("the document %q has %d bytes, and may have %d", c.Name, len(c.Body), MaxDocumentBytes)
	case !known && len(c.Body) > 0 && len(t.Documents.ByName) >= MaxDocuments:
		return fmt.Sprintf("there are %d documents, and no more may be", MaxDocuments)
	}
	return ""
}

// Done reports whether the document is as the command wants it. A writer that does not know
// whether it has succeeded can write again.
func (c *Write) Done(t *Table) bool {
	now, ok := t.Documents.ByName[c.Name]
	return ok == (len(c.Body) > 0) && bytes.Equal(now.Body, c.Body)
}

func (c *Write) apply(t *Table) (reason string) {
	if reason := c.Refusal(t); reason != "" {
		return reason
	}
	switch now := t.Documents.ByName[c.Name]; {
	case c.Done(t):
		return ""
	case now.Revision != c.Revision:
		return fmt.Sprintf("the document %q has changed", c.Name)
	}
	next := Documents{Revision: t.Index, ByName: maps.Clone(t.Documents.ByName)}
	if next.ByName == nil {
		next.ByName = make(map[string]Document)
	}
	next.ByName[c.Name] = Document{Revision: t.Index, Body: c.Body}
	if len(c.Body) == 0 {
		delete(next.ByName, c.Name)
	}
	t.Documents = next
	return ""
}
