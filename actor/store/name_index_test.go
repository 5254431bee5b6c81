package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// checkNameIndex compares the name index with the object records.
func checkNameIndex(s *Store) error {
	var want []string
	for shard := range uint32(testShards) {
		err := s.Objects(shard, actor.ID{}, func(id actor.ID, o ObjectRecord) bool {
			want = append(want, fmt.Sprintf("%x=", indexEntry{o.Class, o.Name}.appendKey(nil, shard, id)))
			return true
		})
		if err != nil {
			return err
		}
	}
	slices.Sort(want)
	names := append([]byte(localPrefix), localNames)
	got, err := rawRecords(s, names, prefixEnd(names))
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("the name index has %v, want %v", got, want)
	}
	return err
}

// putNamed stores one key in an object whose ID is derived from number.
func putNamed(t *testing.T, s *Store, number byte, class, name string) actor.ID {
	t.Helper()
	id := actor.ID{7: number}
	applyBatch(t, s, &record.Batch{Object: id, Class: class, Name: name, Writes: []record.Write{{Key: "k", Value: []byte{0}}}})
	return id
}

func applyBatch(t *testing.T, s *Store, b *record.Batch) {
	t.Helper()
	index, _, err := s.Position(testShardOf(b.Object))
	if err := errors.Join(err, s.Apply(testShardOf(b.Object), [][]byte{b.Append(nil)}, index+1, nil)); err != nil {
		t.Fatal(err)
	}
}

// listNames pages through the objects of class C, two at a time.
func listNames(t *testing.T, s *Store, prefix string) string {
	t.Helper()
	var shards []uint32
	for shard := range uint32(testShards) {
		shards = append(shards, shard)
	}
	var names []string
	for q := (ObjectQuery{Class: "C", Prefix: prefix, Limit: 2}); ; {
		page, err := s.ListObjects(shards, q)
		if err != nil || len(page) > q.Limit {
			t.Fatalf("ListObjects(%+v) = %v, %v", q, page, err)
		}
		if len(page) == 0 {
			return strings.Join(names, " ")
		}
		for _, o := range page {
			names, q.After = append(names, fmt.Sprintf("%q", o.Name)), o.SortKey()
		}
	}
}

func TestListObjects(t *testing.T) {
	s := openTestStore(t, vfs.NewMem())
	for i, name := range []string{"b", "", "ab", "a", "a\x00z", "", "ü", "abc"} {
		putNamed(t, s, byte(i), "C", name)
	}
	putNamed(t, s, 20, "Cc", "a")
	applyBatch(t, s, &record.Batch{Object: putNamed(t, s, 21, "C", "aa"), Wipe: true, DeleteIfEmpty: true})
	applyBatch(t, s, &record.Batch{Object: putNamed(t, s, 22, "Cc", "erased"), Wipe: true})
	if got, err := s.HaveData([]actor.ID{{7: 22}, {7: 20}, {7: 21}, {7: 0}}); !slices.Equal(got, []bool{false, true, false, true}) {
		t.Errorf("HaveData = %v, %v, want it for the second and the fourth object", got, err)
	}
	for prefix, want := range map[string]string{
		"": `"" "" "a" "a\x00z" "ab" "abc" "b" "ü"`, "ab": `"ab" "abc"`, "a\x00": `"a\x00z"`, "aa": "", "c": "", "\xff": "",
	} {
		if got := listNames(t, s, prefix); got != want {
			t.Errorf("names with the prefix %q = %s, want %s", prefix, got, want)
		}
	}
	counts := make(map[string]int)
	for shard := range uint32(testShards) {
		if err := s.CountObjects(t.Context(), shard, counts); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := fmt.Sprint(counts), "map[C:8 Cc:1]"; got != want {
		t.Errorf("CountObjects = %s, want %s without the erased object", got, want)
	}
}

func TestNameIndexFollowsRestoreAndClear(t *testing.T) {
	from, to := openTestStore(t, vfs.NewMem()), openTestStore(t, vfs.NewMem())
	putNamed(t, from, 0, "C", "new")
	putNamed(t, to, testShards, "C", "old")
	putNamed(t, to, 1, "C", "other shard")
	snapshot, err := from.Snapshot(0)
	if err != nil {
		t.Fatal(err)
	}
	var stream bytes.Buffer
	_, err = snapshot.WriteTo(&stream)
	if err := errors.Join(err, snapshot.Close(), to.Restore(0, &stream), checkNameIndex(to), to.Clear(1), checkNameIndex(to)); err != nil {
		t.Fatal(err)
	}
	if got := listNames(t, to, ""); got != `"new"` {
		t.Errorf("names = %s, want only the restored one", got)
	}
}

// A restore may have set the position of a shard without building its index.
func TestOpenRebuildsStaleNameIndex(t *testing.T) {
	fs := vfs.NewMem()
	s := openTestStore(t, fs)
	gone := putNamed(t, s, 0, "C", "gone")
	putNamed(t, s, 1, "C", "unindexed")
	added := actor.ID{7: testShards}
	out := s.db.NewBatch()
	err := errors.Join(
		s.deleteNames(s.at(1, 2)),
		out.Delete(appendObjectKey(nil, 0, kindObject, gone), nil),
		out.Set(appendObjectKey(nil, 0, kindObject, added), appendObject(nil, &objectRecord{ObjectRecord: ObjectRecord{Class: "C", Name: "added"}}), nil),
		out.Set(append(appendObjectKey(nil, 0, kindKey, added), 'k'), []byte{0}, nil),
		out.Set(s.appendPositionKey(nil, 0), appendPosition(nil, 9, nil), nil),
	)
	if err := errors.Join(err, out.Commit(pebble.Sync), out.Close(), s.Close()); err != nil {
		t.Fatal(err)
	}
	if got, want := listNames(t, openTestStore(t, fs), ""), `"added" "unindexed"`; got != want {
		t.Errorf("names = %s, want %s", got, want)
	}
}
