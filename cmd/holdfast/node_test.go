package main

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/transport"
)

// Nodes share no global state.
func TestTwoNodesInOneProcess(t *testing.T) {
	a, b := newTestNode(t), newTestNode(t)
	a.start()
	b.start()
	client := newClient(t, nil)
	for want, m := range map[string]*testNode{`{"value":2}`: a, `{"value":1}`: b} {
		if m == a {
			post(t, client, m.object("Counter", "same")+"/increment")
		}
		if got := post(t, client, m.object("Counter", "same")+"/increment"); got != want {
			t.Errorf("increment = %s, want %s", got, want)
		}
	}
	if a.node.ClusterID() == b.node.ClusterID() {
		t.Errorf("both nodes are of cluster %s, want one each", a.node.ClusterID())
	}
}

// A start that fails leaves no goroutine, no listener and no lock.
func TestStartFails(t *testing.T) {
	m := newTestNode(t)
	m.start()
	other := newTestNode(t)
	other.cfg.Dir = m.cfg.Dir
	if err := other.tryStart(); err == nil {
		t.Error("Start(directory in use) = nil, want an error")
	}
	m.cfg.Classes = map[string]actor.Class{"Broken": {}}
	m.stop()
	if err := m.tryStart(); err == nil {
		t.Error("Start(class without a constructor) = nil, want an error")
	}
	m.cfg.Classes = objects.Classes()
	m.start()
}

// fullDisk is a file system with adjustable free space.
type fullDisk struct {
	vfs.FS

	free atomic.Uint64
}

func (d *fullDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free.Load()}, nil
}

// A full disk rejects writes with status 507 until space is freed.
func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemNode(t)
		disk := &fullDisk{FS: internalnode.ExtrasOf(&m.cfg.Internal).FS}
		disk.free.Store(1 << 40)
		internalnode.ExtrasOf(&m.cfg.Internal).FS = disk
		m.start()
		client := newClient(t, m.dial())
		counter := m.object("Counter", "a")
		post(t, client, counter+"/increment")

		disk.free.Store(1 << 20)
		time.Sleep(time.Minute)
		// This write makes the node measure its free disk space. The write itself may still succeed.
		_, _ = tryHTTP(t.Context(), client, http.MethodPost, m.object("Counter", "b")+"/increment", "")
		time.Sleep(time.Second)
		_, err := tryHTTP(t.Context(), client, http.MethodPost, counter+"/increment", "")
		var status *statusError
		if !errors.As(err, &status) || status.status != http.StatusInsufficientStorage {
			t.Errorf("increment on a full disk = %v, want status %d", err, http.StatusInsufficientStorage)
		}
		if got := get(t, client, counter+"/get"); got != `{"value":1}` {
			t.Errorf("read on a full disk = %s, want 1: reads must continue", got)
		}
		if _, err := tryHTTP(t.Context(), client, http.MethodGet, "http://node:81/livez", ""); err != nil {
			t.Errorf("livez on a full disk: %v", err)
		}

		disk.free.Store(1 << 40)
		time.Sleep(time.Minute)
		_, _ = tryHTTP(t.Context(), client, http.MethodPost, m.object("Counter", "b")+"/increment", "")
		time.Sleep(time.Second)
		if got := post(t, client, counter+"/increment"); got != `{"value":2}` {
			t.Errorf("increment when there is room again = %s, want 2", got)
		}
		client.CloseIdleConnections()
	})
}

// The index page shows a working example request for each class.
func TestIndexPageExamples(t *testing.T) {
	m := newTestNode(t)
	m.start()
	client := newClient(t, nil)
	call := func(method, path, body string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, m.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		result, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(result)
	}
	_, result := call("GET", "/", "")
	var home struct{ Classes []transport.ClassSummary }
	if err := json.Unmarshal([]byte(result), &home); err != nil || len(home.Classes) != len(objects.Classes()) {
		t.Fatalf("GET / = %s, %v, want %d classes", result, err, len(objects.Classes()))
	}
	for _, class := range home.Classes {
		if class.About == "" || class.Try == nil {
			t.Errorf("%s has no description or example", class.Name)
			continue
		}
		if status, result := call(class.Try.Method, class.Try.Path, class.Try.Body); status != http.StatusOK {
			t.Errorf("%+v = %d %s, want 200", class.Try, status, result)
		}
	}
}

// 100 concurrent increments return each value from 1 to 100 exactly once.
func TestParallelIncrements(t *testing.T) {
	const count = 100
	m := newTestNode(t)
	m.start()
	client := newClient(t, nil)
	numbers := make([]int, count)
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() {
			data, err := tryHTTP(t.Context(), client, "POST", m.object("Counter", "parallel")+"/increment", "")
			var result struct{ Value int }
			if err == nil {
				err = json.Unmarshal(data, &result)
			}
			if err != nil {
				t.Errorf("increment: %v", err)
			}
			numbers[i] = result.Value
		})
	}
	group.Wait()
	slices.Sort(numbers)
	for i, number := range numbers {
		if number != i+1 {
			t.Fatalf("numbers = %v, want 1 to %d", numbers, count)
		}
	}
}
