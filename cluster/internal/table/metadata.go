package table

import (
	"bytes"
	"fmt"
	"maps"
)

// Metadata limits. Every node holds all entries in memory, and every write goes through the control
// group's log.
const (
	MaxMetadataEntries   = 64
	MaxMetadataBytes     = 256 << 10
	MaxMetadataNameBytes = 128
)

// Metadata is a small opaque value that is replicated to all nodes.
type Metadata struct {
	// Revision identifies the write that stored this value. A later write has a higher one. It is
	// the write's log index, except in a restored cluster.
	Revision uint64 `json:"revision"`
	Body     []byte `json:"body"`
}

// MetadataSet holds all metadata entries. It is immutable.
type MetadataSet struct {
	Revision uint64              `json:"revision"` // of the last change
	ByName   map[string]Metadata `json:"by_name,omitempty"`
}

// WriteMetadata is a compare-and-swap on one metadata entry.
type WriteMetadata struct {
	Name string `json:"name"`
	// Revision is the expected revision, or 0 if the entry must not exist.
	Revision uint64 `json:"revision"`
	// Body is the new value. An empty body deletes the entry.
	Body []byte `json:"body,omitempty"`
}

// CheckLimits describes the limit that the write would exceed, or returns "".
func (c *WriteMetadata) CheckLimits(t *Table) (reason string) {
	_, known := t.Metadata.ByName[c.Name]
	switch {
	case c.Name == "" || len(c.Name) > MaxMetadataNameBytes:
		return fmt.Sprintf("a metadata name must have 1 to %d bytes", MaxMetadataNameBytes)
	case len(c.Body) > MaxMetadataBytes:
		return fmt.Sprintf("metadata %q has %d bytes; the limit is %d", c.Name, len(c.Body), MaxMetadataBytes)
	case !known && len(c.Body) > 0 && len(t.Metadata.ByName) >= MaxMetadataEntries:
		return fmt.Sprintf("the limit of %d metadata entries is reached", MaxMetadataEntries)
	}
	return ""
}

// isNoop reports whether the entry already has the requested value. Such a write succeeds at any
// revision, which makes retries safe.
func (c *WriteMetadata) isNoop(t *Table) bool {
	now, ok := t.Metadata.ByName[c.Name]
	return ok == (len(c.Body) > 0) && bytes.Equal(now.Body, c.Body)
}

func (c *WriteMetadata) apply(t *Table) (reason string) {
	if reason := c.CheckLimits(t); reason != "" {
		return reason
	}
	switch now := t.Metadata.ByName[c.Name]; {
	case c.isNoop(t):
		return ""
	case now.Revision != c.Revision:
		return fmt.Sprintf("metadata %q has changed", c.Name)
	}
	next := MetadataSet{Revision: max(t.Index, t.Metadata.Revision+1), ByName: maps.Clone(t.Metadata.ByName)}
	if next.ByName == nil {
		next.ByName = make(map[string]Metadata)
	}
	next.ByName[c.Name] = Metadata{Revision: next.Revision, Body: c.Body}
	if len(c.Body) == 0 {
		delete(next.ByName, c.Name)
	}
	t.Metadata = next
	return ""
}
