package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// ingestDir, in the state directory, holds tables until they are ingested. Open removes it.
	ingestDir = "ingest"
	// ingestTableBytes limits a table, whose index and filter are built in memory.
	ingestTableBytes = 16 << 20
	// ingestSyncBytes is the interval at which a table is written back. One large sync would delay those of the log.
	ingestSyncBytes = 512 << 10
)

// tableWriter writes a shard's records to tables, and adds them to the database in one step. Unlike batches,
// the tables bypass the write-ahead log and the memtables, so they neither stall other shards nor need compaction.
type tableWriter struct {
	store *Store
	shard uint32

	paths []string
	table *sstable.Writer // the last of paths, or nil if that is complete
}

// set adds a record. Keys must ascend.
func (w *tableWriter) set(key, value []byte) error {
	if w.table == nil {
		fs := w.store.fs
		dir := fs.PathJoin(w.store.dir, ingestDir)
		if err := fs.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		path := fs.PathJoin(dir, fmt.Sprintf("%d-%d.sst", w.shard, len(w.paths)))
		file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		w.paths = append(w.paths, path)
		file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: ingestSyncBytes})
		w.table = sstable.NewWriter(objstorageprovider.NewFileWritable(file), w.store.tables)
	}
	if err := w.table.Set(key, value); err != nil || w.table.Raw().EstimatedSize() < ingestTableBytes {
		return err
	}
	return w.endTable()
}

// endTable syncs and closes the current table, if there is one.
func (w *tableWriter) endTable() error {
	table := w.table
	if w.table = nil; table == nil {
		return nil
	}
	return table.Close()
}

// ingest adds the records atomically and durably.
func (w *tableWriter) ingest() error {
	if err := w.endTable(); err != nil {
		return err
	}
	if err := w.store.db.Ingest(context.Background(), w.paths); err != nil {
		return err
	}
	w.paths = nil
	return nil
}

// close removes the tables that were not ingested.
func (w *tableWriter) close() error {
	err := w.endTable()
	for _, path := range w.paths {
		err = errors.Join(err, w.store.fs.RemoveAll(path))
	}
	return err
}

// removeIngestDir removes the tables of restores that a crash has interrupted.
func (s *Store) removeIngestDir() error {
	if err := s.fs.RemoveAll(s.fs.PathJoin(s.dir, ingestDir)); err != nil {
		return s.wrapError("remove unfinished tables", err)
	}
	return nil
}
