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
)

const importPages = 4 << 20 / PageBytes

// Fields of a database's header: https://sqlite.org/fileformat.html#the_database_header.
const (
	magic            = "SQLite format 3\x00"
	pageSizeOffset   = 16
	journalOffset    = 18 // two bytes, both 1 unless in WAL mode
	autoVacuumOffset = 52
)

// ErrInvalidFile means that a file cannot be used as an object's database.
var ErrInvalidFile = errors.New("sqlite: the file cannot be imported")

// ImportBatches splits a file of size bytes, written by [Convert], into batches of consecutive pages, up to 4 MiB each.
// Errors wrap [ErrInvalidFile].
func ImportBatches(file io.Reader, size int64) iter.Seq2[[][]byte, error] {
	return func(yield func([][]byte, error) bool) {
		first, err := readPage(file, 1)
		if err == nil {
			err = checkHeader(first, size)
		}
		batch := [][]byte{first}
		for number := uint32(2); err == nil && int64(number) <= size/PageBytes; number++ {
			if len(batch) == importPages {
				if !yield(batch, nil) {
					return
				}
				batch = nil
			}
			var page []byte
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

func readPage(file io.Reader, number uint32) ([]byte, error) {
	page := make([]byte, PageBytes)
	if _, err := io.ReadFull(file, page); err != nil {
		return nil, fmt.Errorf("%w: read page %d: %w", ErrInvalidFile, number, err)
	}
	return page, nil
}

func checkHeader(header []byte, size int64) error {
	switch {
	case !bytes.HasPrefix(header, []byte(magic)):
		return fmt.Errorf("%w: not an SQLite 3 database", ErrInvalidFile)
	case binary.BigEndian.Uint16(header[pageSizeOffset:]) != PageBytes, header[journalOffset] != 1, header[journalOffset+1] != 1,
		binary.BigEndian.Uint32(header[autoVacuumOffset:]) != 0:
		return fmt.Errorf("%w: the page size must be %d, with WAL and auto_vacuum off", ErrInvalidFile, PageBytes)
	case size != databaseSize(header) || size == 0:
		return fmt.Errorf("%w: the size is %d bytes, but the header declares %d", ErrInvalidFile, size, databaseSize(header))
	case size > MaxDatabaseBytes:
		return fmt.Errorf("%w: the size is %d bytes, but the limit is %d", ErrInvalidFile, size, int64(MaxDatabaseBytes))
	}
	return nil
}

// Convert validates the SQLite file at the source path and writes a copy for [ImportBatches] to a
// new file. Errors wrap [ErrInvalidFile].
func Convert(ctx context.Context, from, to string) error {
	if info, err := os.Stat(from); err == nil && info.Size() == 0 { // SQLite accepts an empty file, but it is probably a failed copy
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
	if err := setDialect(db); err != nil { // the schema must be within an object's limits
		return err
	}
	db.Limit(sqlite3.LIMIT_ATTACHED, 1) // for VACUUM INTO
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

// checkTables rejects tables that an object could neither read nor drop.
func checkTables(db *sqlite3.Conn) error {
	tables, _, err := db.Prepare(`SELECT name FROM sqlite_schema WHERE type = 'table'`)
	if err != nil {
		return err
	}
	for err == nil && tables.Step() {
		name := tables.ColumnText(0)
		if reserved(name) {
			err = errors.New("the name is reserved; key-value data and alarms cannot be imported")
		} else {
			err = db.Exec(`SELECT 1 FROM ` + sqlite3.QuoteIdentifier(name) + ` LIMIT 0`) // fails for an unsupported virtual table
		}
		if err != nil {
			err = fmt.Errorf("drop the table %s from it first: %w", name, err)
		}
	}
	return errors.Join(err, tables.Close())
}
