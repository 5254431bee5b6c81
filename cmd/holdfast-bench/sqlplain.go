package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// The same statements as in sqlnode, with 100 bytes of text per row.
const (
	rowText    = "0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789"
	createRows = `CREATE TABLE IF NOT EXISTS rows (id INTEGER PRIMARY KEY, text TEXT)`
	insertRow  = `INSERT INTO rows (text) VALUES (?)`
	selectRow  = `SELECT text FROM rows WHERE id = 1`
)

// perSecond repeats work on each worker for the given duration, at least once, and returns the
// total rate.
func perSecond(ctx context.Context, workers int, length time.Duration, work func(worker int) error) (float64, error) {
	var done atomic.Int64
	var running sync.WaitGroup
	failures := make([]error, workers)
	began := time.Now()
	for i := range workers {
		running.Go(func() {
			for again := true; again && failures[i] == nil; again = time.Since(began) < length && ctx.Err() == nil {
				failures[i] = work(i)
				done.Add(1)
			}
		})
	}
	running.Wait()
	return float64(done.Load()) / time.Since(began).Seconds(), errors.Join(append(failures, ctx.Err())...)
}

// plainDatabases holds one SQLite file per worker.
type plainDatabases []*plainDatabase

type plainDatabase struct {
	conn           *sqlite3.Conn
	inserts, finds *sqlite3.Stmt
}

func openPlain(dir string, n int) (all plainDatabases, err error) {
	for i := range n {
		conn, err := sqlite3.Open("file:" + filepath.Join(dir, fmt.Sprintf("plain-%d.sqlite", i)))
		if err != nil {
			return all, err
		}
		db := &plainDatabase{conn: conn}
		all = append(all, db)
		if err := conn.Exec(`PRAGMA journal_mode=wal; PRAGMA synchronous=full; ` + createRows); err != nil {
			return all, err
		}
		if db.inserts, _, err = conn.Prepare(insertRow); err != nil {
			return all, err
		}
		if db.finds, _, err = conn.Prepare(selectRow); err != nil {
			return all, err
		}
	}
	return all, nil
}

func (p plainDatabases) insert(i int) error {
	if err := p[i].inserts.BindText(1, rowText); err != nil {
		return err
	}
	return p[i].inserts.Exec()
}

func (p plainDatabases) find(i int) error {
	if p[i].finds.Step() {
		_ = p[i].finds.ColumnText(0)
	}
	return p[i].finds.Reset()
}

func (p plainDatabases) close() error {
	var err error
	for _, db := range p {
		err = errors.Join(err, db.inserts.Close(), db.finds.Close(), db.conn.Close())
	}
	return err
}
