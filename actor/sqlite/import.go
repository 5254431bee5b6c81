package sqlite

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/ncruces/go-sqlite3"

	"github.com/holdfast-dev/holdfast/actor/host"
)

// importPages is the size of an import's batches: 4 MiB.
const importPages = 4 << 20 / PageBytes

// Fields of a database's header: https://sqlite.org/fileformat.html#the_database_header.
const (
	magic          = "SQLite format 3\x00"
	importingMagic = "Holdfast import\x00" // left in its place by an interrupted import before feature level 6
	pageSizeAt     = 16
	journalAt      = 18 // two bytes, which are 1 unless it has a WAL
	autoVacuumAt   = 52
)

var (
	// ErrInvalidFile refuses a file that cannot be an object's database.
	ErrInvalidFile = errors.New("sqlite: the file cannot be imported")
	// ErrIncompleteImport means that the object has a part of an imported database. Only imports before
	// feature level 6, which were not atomic, can have caused it.
	ErrIncompleteImport = errors.New("sqlite: an import of this database has not finished; if it broke off, import the file again")
)

func incomplete(header []byte) bool { return bytes.HasPrefix(header, []byte(importingMagic)) }

// ImportBatches reads a file of that size, as [Convert] writes it, and returns the batches that make it an object's
// database.
func ImportBatches(file io.Reader, size int64) iter.Seq2[[]host.Page, error] {
	return func(yield func([]host.Page, error) bool) {
		first, err := readPage(file, 1)
		if err == nil {
			err = checkHeader(first.Data, size)
		}
		batch := []host.Page{first}
		for number := uint32(2); err == nil && int64(number) <= size/PageBytes; number++ {
			if len(batch) == importPages {
				if !yield(batch, nil) {
					return
				}
				batch = nil
			}
			var page host.Page
			page, err = readPage(file, number)
			batch = append(batch, page)
		}
		if err != nil {
			yield(nil, err)
			return
		}
		yield(batch, nil)
	}
}

func readPage(file io.Reader, number uint32) (host.Page, error) {
	page := host.Page{Number: number, Data: make([]byte, PageBytes)}
	if _, err := io.ReadFull(file, page.Data); err != nil {
		return host.Page{}, fmt.Errorf("%w: read page %d: %w", ErrInvalidFile, number, err)
	}
	return page, nil
}

func checkHeader(header []byte, size int64) error {
	switch {
	case !bytes.HasPrefix(header, []byte(magic)):
		return fmt.Errorf("%w: it is no database of SQLite 3", ErrInvalidFile)
	case binary.BigEndian.Uint16(header[pageSizeAt:]) != PageBytes, header[journalAt] != 1, header[journalAt+1] != 1,
		binary.BigEndian.Uint32(header[autoVacuumAt:]) != 0:
		return fmt.Errorf("%w: it needs pages of %d bytes, and neither WAL nor auto_vacuum", ErrInvalidFile, PageBytes)
	case size != sizeIn(header) || size == 0:
		return fmt.Errorf("%w: it has %d bytes, and its header says %d", ErrInvalidFile, size, sizeIn(header))
	case size > MaxDatabaseBytes:
		return fmt.Errorf("%w: it has %d bytes, and a database at most %d", ErrInvalidFile, size, int64(MaxDatabaseBytes))
	}
	return nil
}

// Convert checks the SQLite file at from, and copies it to a new file in the form of an object's database.
func Convert(ctx context.Context, from, to string) error {
	if info, err := os.Stat(from); err == nil && info.Size() == 0 { // to SQLite that is a database; more likely a copy has failed
		return fmt.Errorf("%w: %s is empty", ErrInvalidFile, from)
	}
	db, err := sqlite3.OpenFlags(from, sqlite3.OPEN_READONLY)
	if err == nil {
		db.SetInterrupt(ctx)
		err = errors.Join(convert(db, to), db.Close())
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrInvalidFile, from, err)
	}
	return nil
}

func convert(db *sqlite3.Conn, to string) error {
	if err := setDialect(db); err != nil { // an object could not even read a schema beyond its limits
		return err
	}
	db.Limit(sqlite3.LIMIT_ATTACHED, 1) // the copy
	if err := checkTables(db); err != nil {
		return err
	}
	check, _, err := db.Prepare(`PRAGMA integrity_check(1)`)
	if err != nil {
		return err
	}
	if check.Step() && check.ColumnText(0) != "ok" {
		err = fmt.Errorf("integrity_check: %s", check.ColumnText(0))
	}
	if err := errors.Join(err, check.Close()); err != nil {
		return err
	}
	return db.Exec(fmt.Sprintf(`PRAGMA page_size=%d; PRAGMA auto_vacuum=none; VACUUM INTO %s`, PageBytes, sqlite3.Quote(to)))
}

// checkTables refuses tables that an object could neither read nor drop.
func checkTables(db *sqlite3.Conn) error {
	tables, _, err := db.Prepare(`SELECT name FROM sqlite_schema WHERE type = 'table'`)
	if err != nil {
		return err
	}
	for err == nil && tables.Step() {
		name := tables.ColumnText(0)
		if reserved(name) {
			err = errors.New("such names are reserved, and an import has neither keys nor an alarm")
		} else {
			err = db.Exec(`SELECT 1 FROM ` + sqlite3.QuoteIdentifier(name) + ` LIMIT 0`) // it may need a module that objects do not have
		}
		if err != nil {
			err = fmt.Errorf("drop the table %s from it first: %w", name, err)
		}
	}
	return errors.Join(err, tables.Close())
}
