package sqlite

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// pageFile is a single-file SQLite VFS backed by an object's pages. It tells SQLite that the file
// is in memory, so SQLite keeps the journal in memory too. Writes are buffered and passed to the
// object atomically on commit.
type pageFile struct {
	pages      pageStore
	first      []byte            // cached page 1, which every statement reads repeatedly
	ctx        context.Context   // context of the current query
	written    map[uint32][]byte // pages written by the current transaction
	abortErr   error             // if set, commit fails
	storageErr error             // first storage error since begin
	committed  bool              // the current statement has committed
	deletes    bool              // the current statement is a DELETE or DROP, which the storage quota allows
}

// pageStore is the storage behind a pageFile: a live object or a snapshot.
type pageStore interface {
	Read(ctx context.Context, number uint32) ([]byte, error)
	Write(ctx context.Context, pages []host.SQLPage, deletes bool) error
}

// usageReporter is implemented by the pageStore of a live object.
type usageReporter interface {
	ReportUsage(limit events.Limit, used, capacity int64)
}

// Offset of the page count in the database header, and the header's size.
const (
	pageCountOffset = 28
	headerBytes     = 100
)

func (f *pageFile) begin(ctx context.Context) {
	*f = pageFile{pages: f.pages, first: f.first, ctx: ctx}
}

// fail saves err for the caller, because only a result code passes through SQLite.
func (f *pageFile) fail(err error, code sqlite3.ErrorCode) error {
	if f.storageErr == nil {
		f.storageErr = err
	}
	return code
}

func (f *pageFile) page(number uint32) ([]byte, error) {
	if page, ok := f.written[number]; ok {
		return page, nil
	}
	if number != 1 {
		return f.pages.Read(f.ctx, number)
	}
	var err error
	if f.first == nil {
		f.first, err = f.pages.Read(f.ctx, 1)
	}
	return f.first, err
}

// ReadAt implements vfs.File. SQLite reads whole pages or part of the header.
func (f *pageFile) ReadAt(p []byte, offset int64) (int, error) {
	page, err := f.page(uint32(offset/PageBytes) + 1)
	if err != nil {
		return 0, f.fail(err, sqlite3.IOERR)
	}
	if page == nil {
		return 0, io.EOF
	}
	if len(page) != PageBytes {
		return 0, f.fail(fmt.Errorf("sqlite: page %d has %d bytes, want %d", offset/PageBytes+1, len(page), PageBytes), sqlite3.CORRUPT)
	}
	n := copy(p, page[offset%PageBytes:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements vfs.File. SQLite writes whole pages.
func (f *pageFile) WriteAt(p []byte, offset int64) (int, error) {
	if len(p) != PageBytes || offset%PageBytes != 0 {
		return 0, f.fail(errors.New("sqlite: partial page write"), sqlite3.IOERR)
	}
	if live, ok := f.pages.(usageReporter); ok {
		live.ReportUsage(events.LimitDatabaseBytes, offset+PageBytes, MaxDatabaseBytes)
	}
	if offset >= MaxDatabaseBytes {
		return 0, f.fail(fmt.Errorf("sqlite: the database exceeds the limit of %d bytes", int64(MaxDatabaseBytes)), sqlite3.FULL)
	}
	if f.written == nil {
		f.written = make(map[uint32][]byte)
	}
	f.written[uint32(offset/PageBytes)+1] = slices.Clone(p)
	if len(f.written)*PageBytes > actor.MaxBatchBytes {
		return 0, f.fail(actor.ErrBatchTooLarge, sqlite3.FULL)
	}
	return len(p), nil
}

func (f *pageFile) commit() error {
	if f.abortErr != nil {
		return f.fail(f.abortErr, sqlite3.ABORT)
	}
	pages := make([]host.SQLPage, 0, len(f.written))
	for _, number := range slices.Sorted(maps.Keys(f.written)) {
		pages = append(pages, host.SQLPage{Number: number, Data: f.written[number]})
	}
	first := f.written[1]
	f.written = nil
	err := f.pages.Write(f.ctx, pages, f.deletes)
	switch {
	case err == nil:
		f.committed, f.first = true, first
		return nil
	case errors.Is(err, actor.ErrBatchTooLarge), errors.Is(err, actor.ErrObjectFull):
		return f.fail(err, sqlite3.FULL)
	default: // report ABORT, because IOERR would make SQLite retry with a journal
		return f.fail(err, sqlite3.ABORT)
	}
}

// BeginAtomicWrite implements vfs.FileBatchAtomicWrite.
func (f *pageFile) BeginAtomicWrite() error { return nil }

// CommitAtomicWrite implements vfs.FileBatchAtomicWrite.
func (f *pageFile) CommitAtomicWrite() error { return f.commit() }

// RollbackAtomicWrite implements vfs.FileBatchAtomicWrite. Unlock discards the buffered pages.
func (f *pageFile) RollbackAtomicWrite() error { return nil }

// CommitPhaseTwo implements vfs.FileCommitPhaseTwo. SQLite does not call CommitAtomicWrite for a
// transaction that outgrew its page cache, so such a transaction commits here.
func (f *pageFile) CommitPhaseTwo() error {
	if len(f.written) > 0 {
		return f.commit()
	}
	return nil
}

// Size implements vfs.File.
func (f *pageFile) Size() (int64, error) {
	header, err := f.page(1)
	if err != nil {
		return 0, f.fail(err, sqlite3.IOERR)
	}
	return databaseSize(header), nil
}

// databaseSize returns the size in bytes recorded in a database header, or 0 without a header.
func databaseSize(header []byte) int64 {
	if len(header) < headerBytes {
		return 0
	}
	return int64(binary.BigEndian.Uint32(header[pageCountOffset:])) * PageBytes
}

// Truncate implements vfs.File. It does nothing: with VACUUM denied, SQLite truncates only to drop
// rolled-back pages, which never reached the object.
func (f *pageFile) Truncate(int64) error { return nil }

// Sync implements vfs.File. Durability comes from replicating the batch.
func (f *pageFile) Sync(vfs.SyncFlag) error { return nil }

// Lock implements vfs.File. The input gate already provides mutual exclusion.
func (f *pageFile) Lock(vfs.LockLevel) error { return nil }

// Unlock implements vfs.File. At the end of a transaction, it discards the pages that were not committed.
func (f *pageFile) Unlock(level vfs.LockLevel) error {
	if level < vfs.LOCK_RESERVED {
		f.written = nil
	}
	return nil
}

// CheckReservedLock implements vfs.File.
func (f *pageFile) CheckReservedLock() (bool, error) { return false, nil }

// SectorSize implements vfs.File.
func (f *pageFile) SectorSize() int { return PageBytes }

// DeviceCharacteristics implements vfs.File.
func (f *pageFile) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return vfs.IOCAP_BATCH_ATOMIC | vfs.IOCAP_POWERSAFE_OVERWRITE | vfs.IOCAP_SAFE_APPEND | vfs.IOCAP_SEQUENTIAL
}

// Close implements vfs.File.
func (f *pageFile) Close() error { return nil }

// Open implements vfs.VFS.
func (f *pageFile) Open(_ string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	if flags&vfs.OPEN_MAIN_DB == 0 {
		return nil, flags, sqlite3.CANTOPEN // temporary tables and journals are in memory
	}
	return f, flags | vfs.OPEN_MEMORY, nil
}

// Delete implements vfs.VFS.
func (f *pageFile) Delete(string, bool) error { return sqlite3.IOERR_DELETE_NOENT }

// Access implements vfs.VFS.
func (f *pageFile) Access(string, vfs.AccessFlag) (bool, error) { return false, nil }

// FullPathname implements vfs.VFS.
func (f *pageFile) FullPathname(name string) (string, error) { return name, nil }
