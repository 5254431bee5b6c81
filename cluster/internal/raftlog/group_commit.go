package raftlog

import (
	"errors"
	"runtime"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
)

// maxSharedBytes is the size at which a shared write accepts no more entries.
const maxSharedBytes = 4 << 20

// groupCommitter combines the entries that several groups store at about the same time into one
// write and one sync. It has no goroutine: the first group to join a write performs it.
//
// Pebble shares syncs too, but starts one as soon as the first group has written. The other groups
// of a round then need a second sync.
type groupCommitter struct {
	mu     sync.Mutex // guards the following field
	newest *sharedWrite
}

// sharedWrite is one atomic write of several groups' entries.
type sharedWrite struct {
	// Guarded by groupCommitter.mu, and immutable once started is set.
	parts   []logPart
	bytes   int
	started bool

	done chan struct{}
	err  error // written before done is closed
}

// logPart holds consecutive entries of one replica.
type logPart struct {
	keys replicaKeyPrefix
	logs []*raft.Log
}

// store returns when the entries, whose data has the given size, are durable.
func (c *groupCommitter) store(db *DB, part logPart, bytes int) error {
	c.mu.Lock()
	previous, w := c.newest, c.newest
	first := w == nil || w.started || w.bytes >= maxSharedBytes
	if first {
		w = &sharedWrite{done: make(chan struct{})}
		c.newest = w
	}
	w.parts = append(w.parts, part)
	w.bytes += bytes
	c.mu.Unlock()
	if !first {
		<-w.done
		return w.err
	}

	if previous != nil {
		<-previous.done
	}
	runtime.Gosched() // let the groups that are ready to run join; an idle node does not wait
	c.mu.Lock()
	w.started = true
	c.mu.Unlock()
	defer close(w.done)
	w.err = errWriteAborted
	w.err = db.writeEntries(w.parts)
	w.parts = nil
	return w.err
}

// errWriteAborted is what the other groups of a write see if Config.Fatal panics or ends the
// goroutine that performs it.
var errWriteAborted = errors.New("cluster: store log entries: the write was aborted")

// writeEntries writes the parts atomically and durably.
func (d *DB) writeEntries(parts []logPart) error {
	batch := d.db.NewBatch()
	for _, part := range parts {
		for _, l := range part.logs {
			if err := addRecord(batch, part.keys, l); err != nil {
				return d.check(errors.Join(err, batch.Close()))
			}
		}
	}
	durable := pebble.Sync
	if d.faults.Has(fault.AckBeforeSync) {
		durable = pebble.NoSync
	}
	write := d.writes.begin()
	err := batch.Commit(durable)
	d.writes.end(write)
	return errors.Join(d.check(err), batch.Close())
}

// addRecord writes a record straight into the batch's buffer.
func addRecord(batch *pebble.Batch, keys replicaKeyPrefix, l *raft.Log) error {
	var head [recordOverhead]byte
	record := appendRecord(head[:0], &raft.Log{Type: l.Type, Term: l.Term, AppendedAt: l.AppendedAt, Extensions: l.Extensions})
	op := batch.SetDeferred(keys.entryBytes(), len(record)+len(l.Data))
	keys.putEntry(op.Key, l.Index)
	copy(op.Value[copy(op.Value, record):], l.Data)
	return op.Finish()
}
