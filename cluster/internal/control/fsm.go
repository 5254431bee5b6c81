package control

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

var _ raft.ConfigurationStore = (*fsm)(nil)

// fsm applies the control group's commands and configuration changes to the table.
type fsm struct {
	// fatal stops the node when the table cannot be read, because the node then does not know which
	// replicas to hold. It does not return.
	fatal func(error)
	node  string
	level int // highest feature level that this node supports
	// opened is set when Open succeeds. Open returns any earlier error; later errors are fatal.
	opened  atomic.Bool
	changed func() // called after each change of the table; must not block

	mu              sync.Mutex // guards the following fields
	table           *table.Table
	err             error         // errors from before opened was set
	metadataChanged chan struct{} // closed and replaced when the metadata changes
}

func (f *fsm) failed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

func (f *fsm) fail(err error) {
	if f.opened.Load() {
		f.fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = errors.Join(f.err, err)
}

// Apply implements raft.FSM. It returns the reason for a rejection, or "".
func (f *fsm) Apply(l *raft.Log) any {
	f.mu.Lock()
	next := *f.table
	f.mu.Unlock()
	next.Index = l.Index
	reason, err := next.Apply(l.Data)
	if err != nil {
		err = fmt.Errorf("cluster: apply control entry %d: %w", l.Index, err)
		f.fail(err)
		return err.Error()
	}
	f.publish(&next)
	return reason
}

// publish makes t the current table. An unsupported feature level in t is a fatal error.
func (f *fsm) publish(t *table.Table) {
	f.mu.Lock()
	if t.Metadata.Revision != f.table.Metadata.Revision {
		close(f.metadataChanged)
		f.metadataChanged = make(chan struct{})
	}
	f.table = t
	f.mu.Unlock()
	if err := t.CheckLevel(f.node, f.level); err != nil {
		f.fail(err)
	}
	f.changed()
}

// StoreConfiguration implements raft.ConfigurationStore. It records a committed configuration.
func (f *fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	f.mu.Lock()
	next := *f.table
	f.mu.Unlock()
	next.Index = index
	next.Configuration = table.ControlGroupMembership{Index: index, Servers: raftlib.StoredServers(c)}
	f.mu.Lock()
	f.table = &next
	f.mu.Unlock()
}

// current returns the current table, which is immutable.
func (f *fsm) current() *table.Table {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.table
}

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	data, err := f.current().Encode()
	if err != nil {
		return nil, err
	}
	return tableSnapshot{data: data}, nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(snapshot io.ReadCloser) error {
	data, err := io.ReadAll(snapshot)
	if err := errors.Join(err, snapshot.Close()); err != nil {
		return fmt.Errorf("cluster: read control snapshot: %w", err)
	}
	t, err := table.Decode(data)
	if err != nil {
		return err
	}
	f.publish(t)
	return nil
}

type tableSnapshot struct{ data []byte }

// Persist implements raft.FSMSnapshot.
func (s tableSnapshot) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(s.data)
	return err
}

// Release implements raft.FSMSnapshot.
func (s tableSnapshot) Release() {}
