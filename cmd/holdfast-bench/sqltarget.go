package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"
)

//go:embed sqlproject
var sqlProject embed.FS

// sqlNode is the program that the SQL benchmarks run.
const sqlNode = "cmd/holdfast-bench/sqlnode"

const sqlWorkerdConfig = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "main", worker = .main), (name = "disk", disk = (path = %q, writable = true))],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
);
const main :Workerd.Worker = (
  modules = [(name = "index.js", esModule = embed "index.js")],
  compatibilityDate = "2026-12-01",
  durableObjectNamespaces = [(className = "RowStore", uniqueKey = "rows", enableSql = true, preventEviction = true)],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [(name = "RowStore", durableObjectNamespace = "RowStore")],
);
`

// maxAttempts limits how often a request is sent while it keeps getting 503 or 504.
const maxAttempts = 20

// sqlTarget is the server under test: a node, a cluster or workerd. Its objects are named by
// number, and each has one table.
type sqlTarget struct {
	processCluster

	root string // part of the URL path that precedes the object's number
}

func goTarget(n ...*process) sqlTarget { return sqlTarget{n, "/objects/GoRowStore/"} }

// load returns a load that calls a method on the given number of objects.
func (s sqlTarget) load(method string, clients, objects int) httpLoad {
	return httpLoad{addresses: s.addresses(), clients: clients, unavailable: maxAttempts, path: func(client, request int) string {
		return s.root + strconv.Itoa((client+request*clients)%objects) + "/" + method
	}}
}

// each calls a method once on each object in [from, to).
func (s sqlTarget) each(ctx context.Context, method string, clients, from, to int) error {
	_, err := perSecond(ctx, clients, 0, func(client int) error {
		connection, err := dial(ctx, s.processCluster[client%len(s.processCluster)].httpAddr)
		if err != nil {
			return err
		}
		defer connection.Close() //nolint:errcheck // all responses were read
		for object := from + client; object < to && err == nil; object += clients {
			for range maxAttempts {
				if err = connection.post(s.root + strconv.Itoa(object) + "/" + method); !errors.Is(err, errUnavailable) {
					break
				}
			}
		}
		return err
	})
	return err
}

// growth calls work and returns how much the metric increased meanwhile, summed over all nodes.
func (s sqlTarget) growth(ctx context.Context, metric string, work func() error) (float64, error) {
	before, err := s.sum(ctx, metric)
	if err == nil {
		err = work()
	}
	if err != nil {
		return 0, err
	}
	after, err := s.sum(ctx, metric)
	return after - before, err
}

// startSQLServers starts three servers: Go on Holdfast, JavaScript on Holdfast, and JavaScript on
// workerd. The caller must stop the returned servers, even after an error.
func startSQLServers(ctx context.Context, o options, dir string) (started processCluster, err error) {
	module, err := sqlProject.ReadFile("sqlproject/index.js")
	if err := errors.Join(err, os.CopyFS(dir, sqlProject)); err != nil {
		return nil, err
	}
	bundle := filepath.Join(dir, "sql.bundle")
	if err := runHoldfast(ctx, o, "build", filepath.Join(dir, "sqlproject"), "--output", bundle); err != nil {
		return nil, err
	}
	for _, script := range []string{"", bundle} {
		p, err := startHoldfast(ctx, o, dir, "--idle-timeout=1h", "--script="+script)
		if err != nil {
			return started, err
		}
		started = append(started, p)
	}
	p, err := startWorkerd(ctx, o, dir, sqlWorkerdConfig, module)
	if err != nil {
		return started, err
	}
	return append(started, p), nil
}

func runHoldfast(ctx context.Context, o options, args ...string) error {
	if output, err := exec.CommandContext(ctx, o.holdfast, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", args, err, output)
	}
	return nil
}

// The same statements as in sqlnode, with 100 bytes of text per row.
const (
	rowText    = "0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789"
	createRows = `CREATE TABLE IF NOT EXISTS rows (id INTEGER PRIMARY KEY, text TEXT)`
	insertRow  = `INSERT INTO rows (text) VALUES (?)`
	selectRow  = `SELECT text FROM rows WHERE id = 1`
)

// perSecond starts the given number of workers. Each calls work at least once, and repeats the call
// until length has passed. The result is the total number of calls per second.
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

// sqliteBaseline holds one SQLite file per worker.
type sqliteBaseline []*sqliteBaselineFile

type sqliteBaselineFile struct {
	conn           *sqlite3.Conn
	inserts, finds *sqlite3.Stmt
}

func openPlain(dir string, n int) (all sqliteBaseline, err error) {
	for i := range n {
		conn, err := sqlite3.Open("file:" + filepath.Join(dir, fmt.Sprintf("plain-%d.sqlite", i)))
		if err != nil {
			return all, err
		}
		db := &sqliteBaselineFile{conn: conn}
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

func (p sqliteBaseline) insert(i int) error {
	if err := p[i].inserts.BindText(1, rowText); err != nil {
		return err
	}
	return p[i].inserts.Exec()
}

func (p sqliteBaseline) find(i int) error {
	if p[i].finds.Step() {
		_ = p[i].finds.ColumnText(0)
	}
	return p[i].finds.Reset()
}

func (p sqliteBaseline) close() error {
	var err error
	for _, db := range p {
		err = errors.Join(err, db.inserts.Close(), db.finds.Close(), db.conn.Close())
	}
	return err
}
