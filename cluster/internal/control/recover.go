package control

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Offline is the control replica of a node that is not running.
type Offline struct {
	Dir   *datadir.Dir
	FS    vfs.FS
	Store Store // defaults to files in Dir
	Log   *slog.Logger
}

func (o Offline) use(f func(Store) error) error {
	return codec.RecoverCorrupt(o.Dir.Join(datadir.ControlDir), func() error {
		if o.Store != nil {
			return f(o.Store)
		}
		store, err := openFileStore(o.FS, o.Dir.Join(datadir.ControlDir), o.Log)
		if err != nil {
			return err
		}
		return errors.Join(f(store), store.Close())
	})
}

// NewestTable returns the table that results from the whole log. That includes entries which are
// not known to be committed, because the lost nodes may have acknowledged them.
func (o Offline) NewestTable() (*table.Table, error) {
	saved, err := LoadTable(o.Dir)
	if err != nil {
		return nil, err
	}
	f := &fsm{level: table.NewestFeatureLevel, table: &table.Table{}, changed: func() {}, metadataChanged: make(chan struct{})}
	if err := o.use(func(store Store) error { return replay(store, f) }); err != nil {
		return nil, fmt.Errorf("cluster: read the control group in %s: %w", o.Dir.Path(), err)
	}
	t := f.current()
	if saved != nil && saved.Index > t.Index {
		t = saved
	}
	if !t.Formed() {
		return nil, fmt.Errorf("%w: %s has no cluster table", codec.ErrDataLoss, o.Dir.Path())
	}
	return t, nil
}

func replay(store Store, f *fsm) error {
	snapshots, err := store.List()
	if err != nil {
		return err
	}
	next := uint64(1)
	if len(snapshots) > 0 {
		meta, content, err := store.Open(snapshots[0].ID)
		if err == nil {
			err = f.Restore(content)
		}
		if err != nil {
			return err
		}
		next = meta.Index + 1
	}
	last, err := store.LastIndex()
	for ; next <= last && err == nil; next++ {
		var entry raft.Log
		if err = store.GetLog(next, &entry); err == nil && entry.Type == raft.LogCommand {
			f.Apply(&entry)
		}
	}
	return errors.Join(err, f.failed())
}

// Found replaces the log with a snapshot of t, in which me is the only voter. It sets t.Index and
// t.Configuration. After a crash, NewestTable returns either t or the table from before.
func (o Offline) Found(t *table.Table, me replica.ID) error {
	err := o.use(func(store Store) error {
		first, err := store.FirstIndex()
		if err != nil {
			return err
		}
		last, err := store.LastIndex()
		if err != nil {
			return err
		}
		// Shards reject rebalancer rounds of terms lower than one that they have seen, and
		// metadata revisions derive from the index. Both must exceed those of the lost nodes.
		term, _ := store.GetUint64([]byte(raftlib.CurrentTerm)) // a new store has none
		term += table.RecoveryGap
		t.Index = max(t.Index, last) + table.RecoveryGap
		t.Configuration = table.ControlGroupMembership{Index: t.Index, Servers: raftlib.StoredServers(me.Configuration())}
		if err := store.SetUint64([]byte(raftlib.CurrentTerm), term); err != nil {
			return err
		}
		if err := writeSnapshot(store, t, term, me); err != nil || last == 0 {
			return err
		}
		return store.DeleteRange(first, last)
	})
	if err != nil {
		return fmt.Errorf("cluster: recover the control group in %s: %w", o.Dir.Path(), err)
	}
	return errors.Join(SaveMetadata(o.Dir, t.Metadata), SaveTable(o.Dir, t))
}

func writeSnapshot(store Store, t *table.Table, term uint64, me replica.ID) error {
	data, err := t.Encode()
	if err != nil {
		return err
	}
	_, peers := raft.NewInmemTransport("") // the file store encodes the peers with a transport
	sink, err := store.Create(raft.SnapshotVersionMax, t.Index, term, me.Configuration(), t.Index, peers)
	if err != nil {
		return err
	}
	if _, err := sink.Write(data); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// RecoverShard commits a table.RecoverShard or redirects to the leader. It is idempotent.
func (g *Group) RecoverShard(req table.RecoverShard) Response {
	if resp, ok := g.requireLeader(); !ok {
		return resp
	}
	if err := g.propose(table.Command{Recover: &req}); err != nil {
		return Response{Rejected: err.Error(), Retryable: !errors.Is(err, errCommandRejected)}
	}
	return Response{}
}
