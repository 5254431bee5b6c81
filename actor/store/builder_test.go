package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

func newTestBuilder(tb testing.TB, shards int) *Builder {
	tb.Helper()
	b, err := NewBuilder(Config{Dir: "state", FS: vfs.NewMem(), InitialShards: shards}, nil)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { b.Store().Close() })
	return b
}

// objectRecords returns a store's records without their shards, positions and quarantine states.
func objectRecords(tb testing.TB, s *Store) (records []string) {
	tb.Helper()
	it, err := s.db.NewIter(&pebble.IterOptions{UpperBound: []byte(localPrefix)})
	if err != nil {
		tb.Fatal(err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		if key := it.Key(); key[prefixBytes] != kindPosition && key[prefixBytes] != kindQuarantine {
			if id, _ := objectOfKey(key); uint32(key[1]) != s.prefixOf(id) {
				tb.Fatalf("the key %x is in the wrong shard", key)
			}
			value := it.Value()
			if key[prefixBytes] == kindSocket && key[len(key)-1] == partSession {
				value = value[:len(value)-8] // detached connections are numbered within their shard
			}
			records = append(records, fmt.Sprintf("%x=%x", key[prefixBytes:], value))
		}
	}
	slices.Sort(records)
	return records
}

// Snapshots and the batches that followed them give the same records for any number of shards.
func TestBuilderChangesShardCount(t *testing.T) {
	for _, shards := range []int{1, testShards, 8} {
		source, b := openTestStore(t, vfs.NewMem()), newTestBuilder(t, shards)
		const before = 200
		fillStore(t, source, uint64(shards), before, 20)
		for shard := range uint32(testShards) {
			if _, err := b.Load(t.Context(), bytes.NewReader(streamOf(t, source, shard))); err != nil {
				t.Fatal(err)
			}
		}
		gen := newBatchGenerator(rand.New(rand.NewPCG(uint64(shards), 2)))
		for i := range uint64(20) {
			call := gen.call(before + 1 + i)
			if err := errors.Join(source.Apply(call.shard, call.encoded(), call.index, nil), b.Replay(call.encoded())); err != nil {
				t.Fatal(err)
			}
		}
		err := b.Finish(1)
		for shard := range uint32(testShards) {
			err = errors.Join(err, source.Recovered(shard))
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, want := objectRecords(t, b.Store()), objectRecords(t, source); !slices.Equal(got, want) || len(want) < 50 {
			t.Errorf("with %d shards the store has %d records, which differ from the original %d", shards, len(got), len(want))
		}
		for shard := range uint32(shards) {
			if index, header, err := b.Store().Position(shard); index != 1 || header != nil || err != nil {
				t.Errorf("Position(%d) = %d, %x, %v, want 1 without a header", shard, index, header, err)
			}
		}
	}
}

// describeObject returns the content of an object's stream as text.
func describeObject(tb testing.TB, s *Store, id actor.ID) string {
	tb.Helper()
	var stream, text bytes.Buffer
	if err := s.ExportObject(id, &stream); err != nil {
		tb.Fatal(err)
	}
	o, err := ReadObject(&stream,
		func(number uint32, page []byte) error {
			_, err := fmt.Fprintf(&text, "%d:%s ", number, page)
			return err
		},
		func(key string, value []byte) error { _, err := fmt.Fprintf(&text, "%s=%s ", key, value); return err }, nil)
	if err != nil || o.ID != id {
		tb.Fatalf("ReadObject = %+v, %v", o, err)
	}
	return fmt.Sprint(text.String(), o.Record.Class)
}

// Staged writes are invisible until a swap and gone after a discard, however the batches are grouped.
func TestStagedWrites(t *testing.T) {
	id := actor.ID{}
	put := func(key, value string) record.Write { return record.Write{Key: key, Value: []byte(value)} }
	page := func(bank record.PageBank, data string) []record.PageChange {
		return []record.PageChange{record.ChangePage(bank.Page(1), nil, []byte(data))}
	}
	const old = "1:old a=1 b=1 C"
	steps := []struct {
		batch record.Batch
		want  string
	}{
		{record.Batch{Class: "C", Writes: []record.Write{put("a", "1"), put("b", "1")}, Pages: page(0, "old")}, old},
		{record.Batch{Admin: record.AdminStage, Writes: []record.Write{put("z", "discarded")}}, old},
		{record.Batch{Admin: record.AdminDiscard}, old},
		{record.Batch{Admin: record.AdminStage, Writes: []record.Write{{Key: "a", Delete: true}}, Pages: page(1, "new")}, old},
		{record.Batch{Admin: record.AdminStage, Writes: []record.Write{put("c", "")}}, old},
		{record.Batch{Admin: record.AdminSwap}, "1:new b=1 c= C"},
		{record.Batch{Writes: []record.Write{put("a", "2")}}, "1:new a=2 b=1 c= C"},
		{record.Batch{Admin: record.AdminSwap}, "a=2 b=1 c= C"},
	}
	for size := 1; size <= len(steps); size++ {
		s, index := openTestStore(t, vfs.NewMem()), uint64(0)
		for group := range slices.Chunk(steps, size) {
			var batches [][]byte
			for _, step := range group {
				batches = append(batches, step.batch.Append(nil))
			}
			index += uint64(len(group))
			if err := s.Apply(0, batches, index, nil); err != nil {
				t.Fatal(err)
			}
			if got, want := describeObject(t, s, id), group[len(group)-1].want; got != want {
				t.Errorf("in groups of %d, after batch %d the object is %q, want %q", size, index, got, want)
			}
		}
		if n, err := s.KeyCount(); n != 4 || err != nil {
			t.Errorf("in groups of %d, KeyCount = %d, %v, want three keys and a record", size, n, err)
		}
	}
}

func FuzzReadObject(f *testing.F) {
	s := openTestStore(f, vfs.NewMem())
	b := record.Batch{
		Class: "C", Writes: []record.Write{{Key: "k", Value: []byte("v")}}, Pages: []record.PageChange{record.ChangePage(1, nil, []byte("p"))},
		Alarm: record.AlarmChange{Op: record.AlarmSet, Record: record.Alarm{Due: 1}},
	}
	var stream bytes.Buffer
	if err := errors.Join(s.Apply(0, [][]byte{b.Append(nil)}, 1, nil), s.ExportObject(b.Object, &stream)); err != nil {
		f.Fatal(err)
	}
	f.Add(stream.Bytes())
	f.Fuzz(func(_ *testing.T, data []byte) {
		var staged record.Batch
		ReadObject(bytes.NewReader(fixChecksums(data)), func(number uint32, page []byte) error {
			staged.Pages = append(staged.Pages, record.ChangePage(number, nil, page))
			return nil
		}, func(key string, value []byte) error {
			staged.Writes = append(staged.Writes, record.Write{Key: key, Value: bytes.Clone(value)})
			return nil
		}, func(alarm record.Job) error {
			staged.Jobs = append(staged.Jobs, record.JobChange{Job: alarm})
			return nil
		})
		staged.Append(nil) // panics if the batch could not be committed
	})
}
