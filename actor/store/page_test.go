package store

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// pageBatches returns n batches that patch pages in place, and the resulting pages.
func pageBatches(random *rand.Rand, object actor.ID, n int) (batches [][]byte, pages map[uint32][]byte) {
	pages = make(map[uint32][]byte)
	for range n {
		b := &record.Batch{Object: object, Class: "C", Wipe: random.IntN(20) == 0, DeleteIfEmpty: random.IntN(10) == 0}
		if b.Wipe {
			clear(pages)
		}
		for number := range uint32(4) {
			old := pages[number]
			switch random.IntN(4) {
			case 0:
				page := make([]byte, 256)
				copy(page, old)
				page[random.IntN(len(page))]++
				b.Pages = append(b.Pages, record.ChangePage(number, old, page))
				pages[number] = page
			case 1:
				b.Pages = append(b.Pages, record.ChangePage(number, old, nil))
				delete(pages, number)
			}
		}
		batches = append(batches, b.Append(nil))
	}
	return batches, pages
}

func TestPagesAreIndependentOfGrouping(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 4))
		batches, want := pageBatches(random, actor.ID{}, 60)
		single, some := openTestStore(t, vfs.NewMem()), openTestStore(t, vfs.NewMem())
		for i, b := range batches {
			applyAll(t, single, [][]byte{b}, uint64(i+1))
		}
		for at := 0; at < len(batches); {
			end := min(len(batches), at+1+random.IntN(9))
			applyAll(t, some, batches[at:end], uint64(end))
			at = end
		}
		for _, s := range []*Store{single, some} {
			got := make(map[uint32][]byte)
			err := s.Pages(actor.ID{}, func(number uint32, page []byte) error { got[number] = bytes.Clone(page); return nil })
			if err != nil || !maps.EqualFunc(got, want, bytes.Equal) {
				t.Fatalf("seed %d: pages %v, %v, want %v", seed, slices.Sorted(maps.Keys(got)), err, slices.Sorted(maps.Keys(want)))
			}
		}
	}
}

func filledPage(first byte) []byte { return append([]byte{first}, bytes.Repeat([]byte{9}, 255)...) }

func snapshotBytes(t *testing.T, s *Store) []byte {
	t.Helper()
	var stream bytes.Buffer
	snapshot, err := s.Snapshot(0)
	if err == nil {
		_, err = snapshot.WriteTo(&stream)
		err = errors.Join(err, snapshot.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return stream.Bytes()
}

// Replicas agree on damage marks, repairs and page bank swaps, regardless of how they group batches
// or restore snapshots.
func TestDamageIsDeterministic(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 6))
		single, grouped := openTestStore(t, vfs.NewMem()), openTestStore(t, vfs.NewMem())
		var group [][]byte
		for index := uint64(1); index <= 100; index++ {
			b := record.Batch{Class: "C", Wipe: random.IntN(20) == 0, DeleteIfEmpty: random.IntN(10) == 0}
			if random.IntN(3) == 0 {
				b.Admin = record.AdminOp(1 + random.IntN(4))
			}
			b.Writes = []record.Write{{Key: "k", Value: []byte{byte(index)}, Delete: random.IntN(2) == 0}}
			pages := [][]byte{nil, filledPage(1), filledPage(2)}
			number := record.PageBank(random.IntN(2)).Page(1)
			b.Pages = []record.PageChange{record.ChangePage(number, pages[random.IntN(3)], pages[random.IntN(3)])}
			applyAll(t, single, [][]byte{b.Append(nil)}, index)
			if group = append(group, b.Append(nil)); random.IntN(5) > 0 {
				continue
			}
			applyAll(t, grouped, group, index)
			group = nil
			stream := snapshotBytes(t, single)
			if !bytes.Equal(stream, snapshotBytes(t, grouped)) || single.DamagedCount() != grouped.DamagedCount() {
				t.Fatalf("seed %d: the replicas differ at entry %d", seed, index)
			}
			if err := grouped.Restore(0, bytes.NewReader(stream)); err != nil {
				t.Fatal(err)
			}
		}
		if single.SkipCount() == 0 {
			t.Errorf("seed %d: no batch was skipped", seed)
		}
	}
}

func TestLocalCorruptionStopsReplica(t *testing.T) {
	key := appendPageKey(nil, 0, kindPage, actor.ID{}, 1)
	good, corrupt := filledPage(1), filledPage(2)
	for name, c := range map[string]struct{ stored, ownerRead []byte }{
		"corrupt follower": {corrupt, good},
		"corrupt owner":    {corrupt, corrupt},
		"lost page":        {nil, good},
	} {
		s := openTestStore(t, vfs.NewMem())
		write := func(index uint64, old, page []byte) error {
			b := record.Batch{Pages: []record.PageChange{record.ChangePage(1, old, page)}}
			return s.Apply(0, [][]byte{b.Append(nil)}, index, nil)
		}
		err := errors.Join(write(1, nil, good), s.db.Delete(key, nil))
		if err == nil && c.stored != nil {
			err = s.db.Set(key, c.stored, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		next := bytes.Clone(c.ownerRead)
		next[100]++
		if err := write(2, c.ownerRead, next); !errors.Is(err, record.ErrCorrupt) || s.SkipCount() != 0 {
			t.Errorf("%s: Apply = %v with %d skipped batches, want ErrCorrupt and none", name, err, s.SkipCount())
		}
	}
}

func TestIdempotencyKeysOfDamagedObjectExpire(t *testing.T) {
	s := openTestStore(t, vfs.NewMem())
	for i, b := range []record.Batch{
		{Idempotency: []record.IdempotencyChange{{Op: record.IdempotencyStarted, Key: "k", Expires: 1}}},
		{Pages: []record.PageChange{record.ChangePage(1, filledPage(1), filledPage(2))}},
		{Idempotency: []record.IdempotencyChange{{Op: record.IdempotencyExpired, Key: "k", Expires: 1}}, Cleanup: true},
	} {
		applyAll(t, s, [][]byte{b.Append(nil)}, uint64(i+1))
	}
	if _, kept, err := s.IdempotencyRecord(actor.ID{}, "k"); kept || err != nil || s.SkipCount() != 1 {
		t.Errorf("key kept = %t, %v with %d skipped batches, want false and 1", kept, err, s.SkipCount())
	}
}
