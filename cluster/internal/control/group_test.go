package control

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// standaloneGroup is the control group of a single-node cluster.
type standaloneGroup struct {
	*Group

	dir *datadir.Dir
}

func openStandalone(t *testing.T, fs vfs.FS, store Store) standaloneGroup {
	t.Helper()
	dir, err := datadir.Open(fs, "/data/node", "a", "")
	if err != nil {
		t.Fatal(err)
	}
	me := table.ControlReplica(dir)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	g, err := Open(ctx, Config{
		Dir: dir, FS: fs, Store: store, Me: me, Transport: raftnet.SoloTransport{Address: me.Address()}, Timeout: 500 * time.Millisecond,
		Bootstrap: true, Shards: 4, FeatureLevel: table.NewestFeatureLevel, Changed: func() {}, Log: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return standaloneGroup{Group: g, dir: dir}
}

func (a standaloneGroup) close(t *testing.T) {
	t.Helper()
	if err := errors.Join(a.Close(), a.dir.Close()); err != nil {
		t.Error(err)
	}
}

// The configuration index survives a restart from a snapshot. A membership change based on a
// different index is rejected.
func TestConfigurationIndex(t *testing.T) {
	fs, store := vfs.NewMem(), NewMemoryStore()
	g := openStandalone(t, fs, store)
	before, committed := g.configuration()
	if before == 0 || !committed {
		t.Fatalf("configuration = %d, committed %v", before, committed)
	}
	if err := g.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	g.close(t)
	g = openStandalone(t, fs, store)
	defer g.close(t)
	if after, committed := g.configuration(); after != before || !committed {
		t.Errorf("configuration after a restart = %d, committed %v, want %d", after, committed, before)
	}
	err := g.raft.Change(placement.StepRemove, "d/0011223344556677/99", before+1)
	if err == nil || !strings.Contains(err.Error(), "configuration changed since") {
		t.Errorf("change for another configuration index = %v, want it rejected", err)
	}
}

// Table returns the newer of the applied and the saved table.
func TestTableNeverRegresses(t *testing.T) {
	fs := vfs.NewMem()
	g := openStandalone(t, fs, NewMemoryStore())
	defer g.close(t)
	old := g.fsm.current()
	newer := *old
	newer.Index += 1000
	newer.Shards = append([]table.Shard{}, newer.Shards...)
	newer.Shards[2].Founder = 77 // marks the newer table
	if err := SaveTable(g.dir, &newer); err != nil {
		t.Fatal(err)
	}
	saved, err := LoadTable(g.dir)
	if err != nil || saved.Index != newer.Index || saved.Shards[2].Founder != 77 {
		t.Fatalf("recall = %+v, %v", saved, err)
	}
	again := &Group{saved: saved, fsm: &fsm{table: old}}
	if got := again.Table(); got != saved {
		t.Errorf("table with an older one applied = index %d, want %d", got.Index, saved.Index)
	}
	applied := *old
	applied.Index = saved.Index
	again.fsm.table = &applied
	if got := again.Table(); got != &applied {
		t.Errorf("Table() = the saved table at index %d, want the applied one", got.Index)
	}
	if err := datadir.WriteFile(fs, g.dir.Join(savedTablePath), []byte("{")); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadTable(g.dir); !errors.Is(err, codec.ErrCorrupt) {
		t.Errorf("LoadTable of a damaged file = %v, want ErrCorrupt", err)
	}
}

// A node must be able to restart with as much metadata as the table accepts.
func TestLoadLargestMetadata(t *testing.T) {
	g := openStandalone(t, vfs.NewMem(), NewMemoryStore())
	defer g.close(t)
	want := table.MetadataSet{Revision: 1, ByName: make(map[string]table.Metadata)}
	for i := range table.MaxMetadataEntries {
		want.ByName[strconv.Itoa(i)] = table.Metadata{Revision: 1, Body: make([]byte, table.MaxMetadataBytes)}
	}
	if err := errors.Join(SaveMetadata(g.dir, want), SaveTable(g.dir, g.Table())); err != nil {
		t.Fatal(err)
	}
	got, err := LoadTable(g.dir)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got.Metadata, want) {
		t.Error("loaded metadata differs from saved metadata")
	}
}
