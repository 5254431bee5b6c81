package group

import "sync/atomic"

// DiskSpace is the admission check for disk usage. *disk.Space implements it.
type DiskSpace interface {
	// Admit reports whether a batch of that many bytes may be written.
	Admit(batchBytes int) bool
}

// InflightBudget limits the total size of unresolved proposals on a node.
type InflightBudget struct {
	limit int64
	used  atomic.Int64
}

// NewInflightBudget returns a budget of limit bytes.
func NewInflightBudget(limit int64) *InflightBudget { return &InflightBudget{limit: limit} }

// Used returns the number of reserved bytes.
func (b *InflightBudget) Used() int64 { return b.used.Load() }

// reserve reserves n bytes unless that would exceed the limit.
func (b *InflightBudget) reserve(n int) bool {
	if b.used.Add(int64(n)) > b.limit {
		b.used.Add(-int64(n))
		return false
	}
	return true
}

func (b *InflightBudget) release(n int) { b.used.Add(-int64(n)) }
