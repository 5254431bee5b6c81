package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs/memdb"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
)

// newTable returns a class whose POST handler stores its query string both in a SQL table and in
// key-value storage.
func newTable() actor.Class {
	return actor.Class{New: func(ctx context.Context, s actor.State) (http.Handler, error) {
		db := sqlite.Open(s)
		_, err := db.Exec(ctx, `CREATE TABLE IF NOT EXISTS rows (id INTEGER PRIMARY KEY, call TEXT, noise BLOB);
			CREATE INDEX IF NOT EXISTS calls ON rows (call)`)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				return
			}
			call := r.URL.RawQuery
			_, err := db.Exec(r.Context(), `INSERT INTO rows (call, noise) VALUES (?, randomblob(100))`, call)
			if err = errors.Join(err, s.Storage().Put(r.Context(), "last", []byte(call))); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		}), err
	}}
}

// SQL data survives crashes, power losses, restarts and node replacement. A row and its key-value entry are
// written atomically. Each acknowledged row exists exactly once, and all replicas have identical pages.
func TestSQLFailover(t *testing.T) {
	if testing.Short() && !underRace {
		t.Skip("slow")
	}
	t.Parallel()
	if err := runSQLFailover(t, injectedBugs{}); err != nil {
		t.Error(err)
	}
}

// The checks of TestSQLFailover must fail if a database page is dropped from a batch.
func TestSQLFailoverCatchesLostPage(t *testing.T) {
	t.Parallel()
	var lost sync.Once
	losePage := func(c host.Committer, object actor.ID, ownership uint64, batch []byte, done func(error)) {
		if b, err := record.DecodeBatch(batch); err == nil && len(b.Pages) > 1 && b.Pages[1].Op == record.PageChanged {
			lost.Do(func() {
				b.Pages = b.Pages[:1]
				batch = b.Append(nil)
			})
		}
		c.Commit(object, ownership, batch, done)
	}
	if err := runSQLFailover(t, injectedBugs{commit: losePage}); err == nil {
		t.Error("lost page not detected")
	}
}

// If no replica can apply a page patch, only the affected object is marked as damaged. The object is
// still marked after a failover. The failover also shows that the shard's replicas keep running.
func TestSQLBadPatchDamagesOnlyItsObject(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var corrupt atomic.Bool
		s := newSimulation(t, 1, injectedBugs{commit: func(c host.Committer, object actor.ID, ownership uint64, batch []byte, done func(error)) {
			if b, err := record.DecodeBatch(batch); err == nil && len(b.Pages) > 0 && corrupt.Swap(false) {
				b.Pages[0].Sum++
				batch = b.Append(nil)
			}
			c.Commit(object, ownership, batch, done)
		}})
		defer s.Close()
		s.classes = func(_ string, classes map[string]actor.Class) { classes["Table"] = newTable() }
		if err := s.Form(scenarioNodes()...); err != nil {
			t.Fatal(err)
		}
		client := s.Client()
		expect := func(method, url, body, want string) {
			t.Helper()
			if got, err := tryHTTP(t.Context(), client, method, url, body); !strings.Contains(fmt.Sprint(string(got), err), want) {
				t.Errorf("%s = %s, %v, want %q", url, got, err, want)
			}
		}
		const object = "/objects/Table/x/"
		post(t, client, s.Node("a").URL()+object+"?first")
		corrupt.Store(true)
		expect(http.MethodPost, s.Node("a").URL()+object+"?skipped", "", "outcome_unknown")
		s.Owner("Table", "x").Kill()
		time.Sleep(electionTimeout)
		for _, name := range s.Up() {
			expect(http.MethodPost, s.Node(name).URL()+object+"?rejected", "", "object_damaged")
		}
		owner := s.Owner("Table", "x")
		for i := range 50 {
			post(t, client, fmt.Sprintf("%s/objects/Table/other%d/", owner.URL(), i))
		}
		expect(http.MethodGet, owner.AdminURL()+"/metrics", "", "holdfast_damaged_objects 1")
		expect(http.MethodGet, owner.AdminURL()+"/api/v1/quarantine", "", `"damaged"`)
		post(t, client, owner.AdminURL()+"/api/v1/object/clear-quarantine?class=Table&name=x")
		post(t, client, owner.URL()+object+"?second")
		expect(http.MethodPost, owner.AdminURL()+"/api/v1/object/sql/query?class=Table&name=x", "SELECT call FROM rows", `[["first"],["second"]]`)
	})
}

func runSQLFailover(t *testing.T, f injectedBugs) (err error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, f)
		defer s.Close()
		s.classes = func(_ string, classes map[string]actor.Class) { classes["Table"] = newTable() }
		if err = s.Form(scenarioNodes()...); err != nil {
			return
		}
		w := &tableWriters{simulation: s, client: newClient(t, s.Network.Dial), nodes: scenarioNodes()}
		defer w.client.CloseIdleConnections()
		for _, inject := range []func(owner *clustersim.Node) error{
			func(n *clustersim.Node) error { n.Kill(); return w.restart(n) },
			func(n *clustersim.Node) error { n.PowerOff(); return w.restart(n) },
			func(n *clustersim.Node) error { _ = n.Shutdown(); return w.restart(n) },
			w.replace,
		} {
			if err = w.run(inject); err != nil {
				return
			}
		}
	})
	return err
}

// electionTimeout is longer than any election takes.
const electionTimeout = 10 * time.Second

// tableWriters inserts rows through all nodes and records the acknowledged ones.
type tableWriters struct {
	*simulation

	client *http.Client
	nodes  []string // the nodes that hold replicas
	calls  atomic.Int64

	mu           sync.Mutex
	acknowledged []string
}

func (w *tableWriters) write(stop <-chan struct{}) {
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		default:
		}
		call := fmt.Sprint(w.calls.Add(1))
		gateway := scenarioNodes()[n%len(scenarioNodes())]
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		_, err := tryHTTP(ctx, w.client, http.MethodPost, "http://"+gateway+":80/objects/Table/x/?"+call, "")
		cancel()
		if err == nil {
			w.mu.Lock()
			w.acknowledged = append(w.acknowledged, call)
			w.mu.Unlock()
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// run applies a fault to the owner under load and then checks all replicas.
func (w *tableWriters) run(inject func(owner *clustersim.Node) error) error {
	before, stop := len(w.acknowledged), make(chan struct{})
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() { w.write(stop) })
	}
	time.Sleep(time.Second)
	owner, err := w.owner()
	if err == nil {
		err = inject(owner)
	}
	if err == nil {
		err = w.Eventually("a settled cluster", w.Timeout(), func() error { return w.Settled(w.nodes...) })
	}
	close(stop)
	writers.Wait()
	if err != nil {
		return err
	}
	if n := len(w.acknowledged) - before; n < 20 {
		return fmt.Errorf("only %d calls were acknowledged", n)
	}
	time.Sleep(2 * time.Second) // wait for the followers to apply the last entry
	return w.Eventually("equal replicas with all that was acknowledged", w.Timeout(), w.check)
}

func (w *tableWriters) restart(n *clustersim.Node) error {
	time.Sleep(2 * time.Second)
	n.StartAsync()
	return n.Wait(w.Timeout())
}

// replace moves the replicas of a node to a new one.
func (w *tableWriters) replace(old *clustersim.Node) error {
	fresh := w.Add("new", 0, scenarioNodes()...)
	fresh.Start()
	w.nodes[slices.Index(w.nodes, old.Name())] = fresh.Name()
	return w.Eventually("a decommission", w.Timeout(), func() error {
		err := fresh.Running().Decommission(context.Background(), old.Name(), false)
		return err
	})
}

// owner returns the node that owns the table's shard. There is none if the shard has stopped.
func (w *tableWriters) owner() (node *clustersim.Node, err error) {
	object, err := w.object()
	if err != nil {
		return nil, err
	}
	err = w.Eventually("an owner", electionTimeout, func() error {
		name := w.OwnerOf(clustersim.ShardOf(object))
		if name == "" {
			return errors.New("there is none")
		}
		node = w.Node(name)
		return nil
	})
	return node, err
}

func (w *tableWriters) object() (actor.ID, error) {
	ids, _ := w.Node(w.Up()[0]).Internals().Host.IDs("Table")
	return ids.Named("x")
}

// check verifies each replica's pages with SQLite.
func (w *tableWriters) check() error {
	object, err := w.object()
	if err != nil {
		return err
	}
	var first []byte
	for i, name := range w.nodes {
		database, err := checkTable(w.Node(name).Internals().Store, object, w.acknowledged)
		if err != nil {
			return fmt.Errorf("on node %s: %w", name, err)
		}
		if i == 0 {
			first = database
		}
		if !bytes.Equal(first, database) {
			return fmt.Errorf("pages differ between %s and %s", name, w.nodes[0])
		}
	}
	return nil
}

// checkTable returns a replica's database after checking its integrity and its rows.
func checkTable(state *store.Store, object actor.ID, acknowledged []string) (database []byte, err error) {
	err = state.Pages(object, func(number uint32, page []byte) error {
		end := int(number) * len(page)
		database = append(database, make([]byte, max(0, end-len(database)))...)
		copy(database[end-len(page):], page)
		return nil
	})
	if err != nil {
		return nil, err
	}
	last, ok, err := state.Get(object, "last")
	if ok {
		last = last[1:] // skip the type tag
	}
	return database, errors.Join(err, checkRows(database, string(last), acknowledged))
}

func checkRows(database []byte, last string, acknowledged []string) error {
	name := fmt.Sprintf("%p", database)
	memdb.Create(name, database)
	defer memdb.Delete(name)
	db, err := sqlite3.Open("file:/" + name + "?vfs=memdb")
	if err != nil {
		return err
	}
	defer db.Close()
	if state, err := column(db, `PRAGMA integrity_check`); err != nil || len(state) != 1 || state[0] != "ok" {
		return fmt.Errorf("integrity_check: %v, %w", state, err)
	}
	calls, err := column(db, `SELECT call FROM rows ORDER BY id`)
	if err != nil {
		return err
	}
	if append([]string{""}, calls...)[len(calls)] != last {
		return fmt.Errorf("the last of %d rows is not that of the key, %s", len(calls), last)
	}
	there := make(map[string]bool)
	for _, call := range calls {
		if there[call] {
			return fmt.Errorf("call %s has two rows", call)
		}
		there[call] = true
	}
	for _, call := range acknowledged {
		if !there[call] {
			return fmt.Errorf("call %s was acknowledged and has no row", call)
		}
	}
	return nil
}

func column(db *sqlite3.Conn, query string) (values []string, err error) {
	s, _, err := db.Prepare(query)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	for s.Step() {
		values = append(values, s.ColumnText(0))
	}
	return values, s.Err()
}
