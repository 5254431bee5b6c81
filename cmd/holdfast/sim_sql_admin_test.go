package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
)

// tableCluster runs a test on three nodes, after inserting one row into the object Table/x. follower
// is a node that does not own the object.
func tableCluster(t *testing.T, test func(t *testing.T, c *clustersim.Cluster, follower *clustersim.Node)) {
	t.Helper()
	clustersim.Run(t, 3, map[string]actor.Class{"Table": newTable()}, func(t *testing.T, c *clustersim.Cluster) {
		post(t, c.Client(), c.Node("a").URL()+"/objects/Table/x/?first")
		time.Sleep(5 * time.Second) // wait for the followers to apply the write
		followers := slices.DeleteFunc(c.Names(), func(name string) bool { return name == c.Owner("Table", "x").Name() })
		test(t, c, c.Node(followers[0]))
	})
}

// slowReader slows an upload down so that it takes longer than any request timeout.
type slowReader struct{ io.Reader }

func (r slowReader) Read(p []byte) (int, error) {
	time.Sleep(8 * time.Second)
	return r.Reader.Read(p[:min(len(p), sqlite.PageBytes*2/3)])
}

func TestSQLOperationsReachTheOwner(t *testing.T) {
	t.Parallel()
	tableCluster(t, func(t *testing.T, c *clustersim.Cluster, follower *clustersim.Node) {
		t.Helper()
		client, database := c.Client(), follower.AdminURL()+"/api/v1/object/sql/"
		file, err := tryHTTP(t.Context(), client, http.MethodPost, database+"export?class=Table&name=x", "")
		if err != nil {
			t.Fatal(err)
		}
		post(t, client, follower.URL()+"/objects/Table/x/?dropped")
		_, err = tryHTTP(t.Context(), client, http.MethodPost, database+"import?class=Table&name=x", string(file))
		if !strings.Contains(fmt.Sprint(err), "--replace") {
			t.Errorf("an import over a database = %v, want the owner's rejection", err)
		}
		slow, _ := http.NewRequest(http.MethodPost, database+"import?class=Table&name=x&replace=true", slowReader{bytes.NewReader(file)})
		slow.ContentLength = int64(len(file))
		if _, err := tryRequest(client, slow); err != nil {
			t.Fatal(err)
		}
		c.Owner("Table", "x").Kill()
		time.Sleep(electionTimeout)
		post(t, client, follower.URL()+"/objects/Table/x/?second")
		for _, name := range c.Up() {
			url := c.Node(name).AdminURL() + "/api/v1/object/sql/query?class=Table&name=x"
			if rows, err := tryHTTP(t.Context(), client, http.MethodPost, url, "SELECT call FROM rows"); !bytes.Contains(rows, []byte(`[["first"],["second"]]`)) {
				t.Errorf("after an import and a failover node %s gives %s, %v", name, rows, err)
			}
		}
	})
}

// The SQL integrity check finds a page that is damaged on one replica. The next write to that page
// stops only the damaged replica.
func TestSQLDamageStopsTheReplica(t *testing.T) {
	t.Parallel()
	tableCluster(t, func(t *testing.T, c *clustersim.Cluster, follower *clustersim.Node) {
		t.Helper()
		client, object := c.Client(), c.Any().Object("Table", "x").ID()
		damagePage(t, follower, object, 2)
		for _, name := range c.Names() {
			found := post(t, client, c.Node(name).AdminURL()+"/api/v1/sql/check")
			if sound := strings.Contains(found, `"problem":""`); sound == (name == follower.Name()) || !strings.Contains(found, object.String()) {
				t.Errorf("with damage on %s, the check of %s = %s", follower.Name(), name, found)
			}
		}
		post(t, client, follower.URL()+"/objects/Table/x/?second")
		err := c.Eventually("a stopped replica", c.Timeout(), func() error {
			status, err := tryHTTP(t.Context(), client, http.MethodGet, follower.AdminURL()+"/api/v1/node", "")
			if !bytes.Contains(status, []byte(object.String())) || !bytes.Contains(status, []byte("page 2")) {
				return fmt.Errorf("the status names no object and page: %s, %w", status, err)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		post(t, client, follower.URL()+"/objects/Table/x/?third")
	})
}

// damagePage overwrites a page of one replica while its node is stopped.
func damagePage(t *testing.T, node *clustersim.Node, object actor.ID, number byte) {
	t.Helper()
	dir := node.Internals().Cluster.StateDir()
	node.Stop()
	db, err := pebble.Open(dir, &pebble.Options{FS: node.Disk, FormatMajorVersion: pebble.FormatNewest})
	if err != nil {
		t.Fatal(err)
	}
	key := slices.Concat([]byte{0, byte(shardOfObject(object)), 'b'}, object[:], []byte{0, 0, 0, number}) // see actor/store/keys.go
	if err := errors.Join(db.Set(key, make([]byte, sqlite.PageBytes), pebble.Sync), db.Close()); err != nil {
		t.Fatal(err)
	}
	node.Start()
}
