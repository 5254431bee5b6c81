package table

import (
	"bytes"
	"fmt"
	"maps"
)

// MetadataLevel is the feature level that introduced metadata.
const DocumentLevel = 5

// Metadata limits. Every node holds all entries in memory, and every write goes through the control
// group's log.
const (
	MaxDocuments         = 64
	MaxDocumentBytes     = 256 << 10
	MaxDocumentNameBytes = 128
)

// Metadata is a small opaque value that is replicated to all nodes.
type Document struct {
	// Revision increases with every write, across all entries.
	Revision uint64 `json:"revision"`
	Body     []byte `json:"body"`
}

// MetadataSet holds all metadata entries. It is immutable.
type Documents struct {
	Revision uint64              `json:"revision"` // of the last change
	ByName   map[string]Document `json:"by_name,omitempty"`
}

// WriteMetadata is a compare-and-swap on one metadata entry.
type Write struct {
	Name string `json:"name"`
	// Revision is the expected revision, or 0 if the entry must not exist.
	Revision uint64 `json:"revision"`
	// Body is the new value. An empty body deletes the entry.
	Body []byte `json:"body,omitempty"`
}

// CheckLimits describes the limit that the write would exceed, or returns "".
func (c *Write) Refusal(t *Table) (reason string) {
	_, known := t.Documents.ByName[c.Name]
	switch {
	case c.Name == "" || len(c.Name) > MaxDocumentNameBytes:
		return fmt.Sprintf("a metadata name must have 1 to %d bytes", MaxDocumentNameBytes)
	case len(c.Body) > MaxDocumentBytes:
		return fmt.Sprintf("metadata %q has %d bytes; the limit is %d", c.Name, len(c.Body), MaxDocumentBytes)
	case !known && len(c.Body) > 0 && len(t.Documents.ByName) >= MaxDocuments:
		return fmt.Sprintf("the limit of %d metadata entries is reached", MaxDocuments)
	}
	return ""
}

// isNoop reports whether the entry already has the requested value. Such a write succeeds at any
// revision, which makes retries safe.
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
		return fmt.Sprintf("metadata %q has changed", c.Name)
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
