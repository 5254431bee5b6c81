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

// fsm is the raft.FSM of the control group: a thin shell around the table,
// in which it also notes the group's own configuration.
type fsm struct {
	// fatal does not return. A node that does not understand the table cannot
	// say which replicas it should hold, so it ends.
	fatal func(error)
	node  string
	level int // the newest feature level that this node can read
	// opened makes failures fatal; until then Open asks for them.
	opened  atomic.Bool
	changed func() // called after each change of the table; must not block

	mu     sync.Mutex // guards the following fields
	table  *table.Table
	reason error         // why an entry before opened could not be applied
	news   chan struct{} // closed when the documents are others
}

// failed returns the reason why the table is not known.
func (f *fsm) failed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reason
}

func (f *fsm) fail(err error) {
	if f.opened.Load() {
		f.fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reason = errors.Join(f.reason, err)
}

// Apply implements raft.FSM. It answers why the command changed nothing.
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
	f.take(&next)
	return reason
}

// take makes a table the present one. A node that cannot read what the others write
// from then on must not go on.
func (f *fsm) take(t *table.Table) {
	f.mu.Lock()
	if t.Documents.Revision != f.table.Documents.Revision {
		close(f.news)
		f.news = make(chan struct{})
	}
	f.table = t
	f.mu.Unlock()
	if err := t.Readable(f.node, f.level); err != nil {
		f.fail(err)
	}
	f.changed()
}

// StoreConfiguration implements raft.ConfigurationStore: the configuration is
// committed.
func (f *fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	f.mu.Lock()
	next := *f.table
	f.mu.Unlock()
	next.Index = index
	next.Configuration = table.Configuration{Index: index, Servers: raftlib.StoredServers(c)}
	f.mu.Lock()
	f.table = &next
	f.mu.Unlock()
}

// current returns the table, which nobody changes any more.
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
	f.take(t)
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
