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
	"github.com/holdfast-dev/holdfast/actor/host"
)

// file is the database as SQLite sees it: a file system with one file, whose pages are those of the
// object. SQLite believes that it is in memory, and keeps its journal there, too: what a transaction writes
// stays here until it is committed, and goes to the object in one step then. A transaction that is
// rolled back leaves nothing.
type file struct {
	pages     pageStore
	first     []byte            // page 1 as the object has it, which each statement reads several times; nil: not known
	ctx       context.Context   // of the event that uses the connection now
	written   map[uint32][]byte // by the transaction under way
	refuse    error             // why the transaction must not be committed
	failed    error             // the first error of the object's storage since begin
	committed bool              // the statement under way has taken effect
}

// pageStore is where a file has its pages: in an object ([host.Pages]) or in a snapshot.
type pageStore interface {
	Read(ctx context.Context, number uint32) ([]byte, error)
	Write(ctx context.Context, pages []host.Page) error
}

// Where the header of a database has its size in pages, and where the header ends.
const (
	sizeAt      = 28
	headerBytes = 100
)

// begin lets an event use the file.
func (f *file) begin(ctx context.Context) { *f = file{pages: f.pages, first: f.first, ctx: ctx} }

// fail keeps an error for whoever runs the statement; SQLite has only codes.
func (f *file) fail(err error, code sqlite3.ErrorCode) error {
	if f.failed == nil {
		f.failed = err
	}
	return code
}

func (f *file) page(number uint32) ([]byte, error) {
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
	if incomplete(f.first) {
		return nil, ErrIncompleteImport
	}
	return f.first, err
}

// ReadAt implements vfs.File. SQLite reads whole pages, or some of the header.
func (f *file) ReadAt(p []byte, offset int64) (int, error) {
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
func (f *file) WriteAt(p []byte, offset int64) (int, error) {
	if len(p) != PageBytes || offset%PageBytes != 0 {
		return 0, f.fail(errors.New("sqlite: write of a part of a page"), sqlite3.IOERR)
	}
	if offset >= MaxDatabaseBytes {
		return 0, f.fail(fmt.Errorf("sqlite: a database has at most %d bytes", int64(MaxDatabaseBytes)), sqlite3.FULL)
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

// commit gives the object what the transaction has written.
func (f *file) commit() error {
	if f.refuse != nil {
		return f.fail(f.refuse, sqlite3.ABORT)
	}
	pages := make([]host.Page, 0, len(f.written))
	for _, number := range slices.Sorted(maps.Keys(f.written)) {
		pages = append(pages, host.Page{Number: number, Data: f.written[number]})
	}
	first := f.written[1]
	f.written = nil
	err := f.pages.Write(f.ctx, pages)
	switch {
	case err == nil:
		f.committed, f.first = true, first
		return nil
	case errors.Is(err, actor.ErrBatchTooLarge):
		return f.fail(err, sqlite3.FULL)
	default: // no IOERR: SQLite would try again with a journal
		return f.fail(err, sqlite3.ABORT)
	}
}

// BeginAtomicWrite implements vfs.FileBatchAtomicWrite.
func (f *file) BeginAtomicWrite() error { return nil }

// CommitAtomicWrite implements vfs.FileBatchAtomicWrite.
func (f *file) CommitAtomicWrite() error { return f.commit() }

// RollbackAtomicWrite implements vfs.FileBatchAtomicWrite. Unlock drops what was written.
func (f *file) RollbackAtomicWrite() error { return nil }

// CommitPhaseTwo implements vfs.FileCommitPhaseTwo. A transaction that has outgrown SQLite's cache does without
// the atomic write, and ends here.
func (f *file) CommitPhaseTwo() error {
	if len(f.written) > 0 {
		return f.commit()
	}
	return nil
}

// Size implements vfs.File.
func (f *file) Size() (int64, error) {
	header, err := f.page(1)
	if err != nil {
		return 0, f.fail(err, sqlite3.IOERR)
	}
	return sizeIn(header), nil
}

// sizeIn returns the size of the database with that first page, 0 if there is none.
func sizeIn(header []byte) int64 {
	if len(header) < headerBytes {
		return 0
	}
	return int64(binary.BigEndian.Uint32(header[sizeAt:])) * PageBytes
}

// Truncate implements vfs.File. A database never becomes smaller: VACUUM is refused, and pages that are free
// are used again. What a rollback cuts off was never given to the object.
func (f *file) Truncate(int64) error { return nil }

// Sync implements vfs.File. Batches are durable when their outputs leave.
func (f *file) Sync(vfs.SyncFlag) error { return nil }

// Lock implements vfs.File. The object's gate is the lock.
func (f *file) Lock(vfs.LockLevel) error { return nil }

// Unlock implements vfs.File. It ends a transaction; what is still here then was rolled back.
func (f *file) Unlock(level vfs.LockLevel) error {
	if level < vfs.LOCK_RESERVED {
		f.written = nil
	}
	return nil
}

// CheckReservedLock implements vfs.File.
func (f *file) CheckReservedLock() (bool, error) { return false, nil }

// SectorSize implements vfs.File.
func (f *file) SectorSize() int { return PageBytes }

// DeviceCharacteristics implements vfs.File.
func (f *file) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return vfs.IOCAP_BATCH_ATOMIC | vfs.IOCAP_POWERSAFE_OVERWRITE | vfs.IOCAP_SAFE_APPEND | vfs.IOCAP_SEQUENTIAL
}

// Close implements vfs.File.
func (f *file) Close() error { return nil }

// Open implements vfs.VFS.
func (f *file) Open(_ string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	if flags&vfs.OPEN_MAIN_DB == 0 {
		return nil, flags, sqlite3.CANTOPEN // temporary tables and journals are in memory
	}
	return f, flags | vfs.OPEN_MEMORY, nil
}

// Delete implements vfs.VFS.
func (f *file) Delete(string, bool) error { return sqlite3.IOERR_DELETE_NOENT }

// Access implements vfs.VFS.
func (f *file) Access(string, vfs.AccessFlag) (bool, error) { return false, nil }

// FullPathname implements vfs.VFS.
func (f *file) FullPathname(name string) (string, error) { return name, nil }
