package group

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Size limits. They count batch payloads only.
const (
	// MaxBatchBytes is the maximum size of a batch.
	MaxBatchBytes = 16 << 20
	// maxEntryBytes limits the size of an entry. A larger batch gets an entry of its own.
	maxEntryBytes = 1 << 20
	// maxShardBytes limits the total size of one shard's batches that are awaiting their outcome.
	maxShardBytes = 16 << 20
)

// maxInflight limits the entries per shard that are submitted to Raft but not yet resolved.
const maxInflight = 4

// proposal is a batch awaiting its outcome. done is called exactly once.
type proposal struct {
	batch   []byte
	isProof bool // sent by Prove; has no batch, because committing any entry proves ownership
	done    func(error)
}

func countBatches(proposals []proposal) int {
	n := 0
	for _, p := range proposals {
		if !p.isProof {
			n++
		}
	}
	return n
}

// inflightEntry is a log entry that has been submitted to Raft.
type inflightEntry struct {
	seq       uint64
	proposals []proposal
	batches   int
	bytes     int // total size of the batches
	future    raft.ApplyFuture
	start     time.Time
	round     uint64 // see RoundScheduler.add
}

// proposalQueue holds the waiting proposals and in-flight entries of one epoch, oldest first. It is
// guarded by proposalPipeline.mu.
type proposalQueue struct {
	waiting       []proposal
	waitingBytes  int
	inflight      []*inflightEntry
	inflightBytes int
}

// ready reports whether another entry should be submitted. If there are other voters, several
// entries may be in flight to hide network latency. A sole voter instead collects batches until the
// previous entry is resolved or the next entry is full, which saves 25 to 33% of the fsyncs.
func (q *proposalQueue) ready(alone bool) bool {
	switch n := len(q.inflight); {
	case len(q.waiting) == 0 || n >= maxInflight:
		return false
	case alone:
		return n == 0 || q.full()
	default:
		return true
	}
}

// full reports whether the waiting proposals fill an entry.
func (q *proposalQueue) full() bool { return q.waitingBytes >= maxEntryBytes }

func (q *proposalQueue) bytes() int { return q.waitingBytes + q.inflightBytes }

func (q *proposalQueue) push(p proposal) {
	q.waiting = append(q.waiting, p)
	q.waitingBytes += len(p.batch)
}

// gather dequeues as many waiting proposals as fit in an entry. It always takes at least one.
func (q *proposalQueue) gather() (proposals []proposal, bytes int) {
	count := 0
	for _, p := range q.waiting {
		if count > 0 && bytes+len(p.batch) > maxEntryBytes {
			break
		}
		bytes += len(p.batch)
		count++
	}
	if count == len(q.waiting) {
		proposals, q.waiting = q.waiting, nil
	} else {
		proposals = append(proposals, q.waiting[:count]...)
		clear(q.waiting[:count])
		q.waiting = q.waiting[count:]
	}
	q.waitingBytes -= bytes
	return proposals, bytes
}

func (q *proposalQueue) addInflight(f *inflightEntry) {
	q.inflight = append(q.inflight, f)
	q.inflightBytes += f.bytes
}

// removeInflight removes and returns the entry with sequence number n, or nil if it is already
// resolved.
func (q *proposalQueue) removeInflight(n uint64) *inflightEntry {
	for i, f := range q.inflight {
		if f.seq != n {
			continue
		}
		copy(q.inflight[i:], q.inflight[i+1:])
		q.inflight[len(q.inflight)-1] = nil
		q.inflight = q.inflight[:len(q.inflight)-1]
		q.inflightBytes -= f.bytes
		return f
	}
	return nil
}

func (q *proposalQueue) dropWaiting() []proposal {
	dropped := q.waiting
	q.waiting, q.waitingBytes = nil, 0
	return dropped
}

// DiskSpace decides whether the disk has room for a write. *disk.SpaceMonitor implements it.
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

func (b *InflightBudget) reserve(n int) bool {
	if b.used.Add(int64(n)) > b.limit {
		b.used.Add(-int64(n))
		return false
	}
	return true
}

func (b *InflightBudget) release(n int) { b.used.Add(-int64(n)) }
