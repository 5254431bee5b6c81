package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
)

// The family of shard 1 of testShards: after two splits, objects with these hashes are in these shards.
const (
	parentShard     = 1
	childShard      = parentShard + testShards
	grandchildShard = childShard + 2*testShards
)

// openFamily returns a store whose shard 1 has two objects of every later shard, each with keys of many kinds.
func openFamily(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s := openTestStore(t, fs)
	var batches [][]byte
	for i := range byte(8) {
		b := record.Batch{
			Object: actor.ID{0: i * 37, 7: parentShard + i%4*testShards}, Class: "C", Name: fmt.Sprint("object-", i),
			Writes:      []record.Write{{Key: "a", Value: []byte{1}}, {Key: "b", Value: []byte{2}}},
			Alarm:       record.AlarmChange{Op: record.AlarmSet, Record: record.Alarm{Due: int64(i) + 1, Scheduled: 1}},
			Idempotency: []record.IdempotencyChange{{Op: record.IdempotencyStarted, Key: "k", Expires: int64(i) + 1}},
			Jobs:        []record.JobChange{{Job: record.Job{Key: record.JobAlarm.Key("n"), Due: int64(i) + 1, Value: []byte{1}}}},
			Quarantine:  &record.QuarantineState{Class: "C", Strikes: 1},
		}
		batches = append(batches, b.Append(nil))
	}
	if err := s.Apply(parentShard, batches, 5, nil); err != nil {
		t.Fatal(err)
	}
	return s
}

func splitFamily(t *testing.T, s *Store) {
	t.Helper()
	if err := errors.Join(s.Split(parentShard, 6, []byte("h"), 6), s.Split(childShard, 7, nil, 7)); err != nil {
		t.Fatal(err)
	}
}

// checkScans checks that every scan of a shard finds the given number of objects, all of which it covers.
func checkScans(t *testing.T, s *Store, shard uint32, want int) {
	t.Helper()
	found := make(map[string][]actor.ID)
	add := func(scan string, id actor.ID) bool { found[scan] = append(found[scan], id); return true }
	alarms, _, alarmsErr := s.DueAlarms(shard, 0, math.MaxInt64, want)
	for _, alarm := range alarms {
		add("DueAlarms", alarm.Object)
	}
	expired, next, expiredErr := s.ExpiredKeys(shard, math.MaxInt64, want)
	for _, key := range expired {
		add("ExpiredKeys", key.Object)
	}
	listed, listErr := s.ListObjects([]uint32{shard}, ObjectQuery{Class: "C", Limit: 100})
	for _, o := range listed {
		add("ListObjects", o.ID)
	}
	if err := errors.Join(alarmsErr, expiredErr, listErr,
		s.DueJobs(shard, record.JobAlarm, 0, func(j DueJob) bool { return add("DueJobs", j.Object) }),
		s.Objects(shard, actor.ID{}, func(id actor.ID, _ ObjectRecord) bool { return add("Objects", id) }),
		s.QuarantineStates(shard, func(id actor.ID, _ record.QuarantineState) bool { return add("QuarantineStates", id) }),
	); err != nil || next != 0 {
		t.Fatalf("shard %d: %v; next expiry %d", shard, err, next)
	}
	c, _ := s.stored(shard)
	for _, scan := range []string{"DueAlarms", "ExpiredKeys", "ListObjects", "DueJobs", "Objects", "QuarantineStates"} {
		if ids := found[scan]; len(ids) != want || slices.ContainsFunc(ids, func(id actor.ID) bool { return !c.Has(id) }) {
			t.Errorf("%s(%d) = %v, want %d objects of %+v", scan, shard, ids, want, c)
		}
	}
}

func TestSplitDividesEveryScan(t *testing.T) {
	fs := vfs.NewMem()
	s := openFamily(t, fs)
	checkScans(t, s, parentShard, 8)
	splitFamily(t, s)
	for range 2 {
		for shard, want := range map[uint32]int{parentShard: 4, childShard: 2, grandchildShard: 2, parentShard + 2*testShards: 0} {
			checkScans(t, s, shard, want)
		}
		if index, header, err := s.Position(parentShard); index != 6 || string(header) != "h" || err != nil {
			t.Errorf("the parent is at %d, %q, %v", index, header, err)
		}
		if err := errors.Join(s.Sync(), s.Close()); err != nil {
			t.Fatal(err)
		}
		s = openTestStore(t, fs)
	}
	moved := (&record.Batch{Object: actor.ID{7: childShard}, Class: "C", Writes: []record.Write{{Key: "c", Value: []byte{1}}}}).Append(nil)
	if err := s.Apply(parentShard, [][]byte{moved}, 8, nil); !errors.Is(err, placement.ErrCoverage) {
		t.Errorf("Apply of a child's object to the parent: %v, want ErrCoverage", err)
	}
	if err := s.Apply(childShard, [][]byte{moved}, 8, nil); err != nil {
		t.Error(err)
	}
}

func TestClearAndRestoreLeaveRelativesAlone(t *testing.T) {
	s := openFamily(t, vfs.NewMem())
	before := streamOf(t, s, parentShard)
	splitFamily(t, s)
	streams := map[uint32][]byte{}
	for _, shard := range []uint32{parentShard, childShard, grandchildShard} {
		streams[shard] = streamOf(t, s, shard)
	}
	if err := s.Restore(parentShard, bytes.NewReader(before)); !errors.Is(err, placement.ErrCoverage) {
		t.Errorf("Restore from before the split: %v, want ErrCoverage", err)
	}
	for shard, stream := range streams {
		if err := s.Clear(shard); err != nil {
			t.Fatal(err)
		}
		if err := s.Create(shard, 2); !errors.Is(err, placement.ErrCoverage) {
			t.Errorf("Create(%d) over its relatives: %v, want ErrCoverage", shard, err)
		}
		for range 2 { // into nothing, and over itself
			if err := s.Restore(shard, bytes.NewReader(stream)); err != nil {
				t.Fatal(err)
			}
		}
		for other, want := range streams {
			if !bytes.Equal(streamOf(t, s, other), want) {
				t.Errorf("replacing shard %d has changed shard %d", shard, other)
			}
		}
		checkScans(t, s, parentShard, 4)
		checkScans(t, s, childShard, 2)
	}
	for shard := range streams {
		if err := s.Clear(shard); err != nil {
			t.Fatal(err)
		}
	}
	if records, err := rawRecords(s, nil, nil); len(records) != 0 || err != nil {
		t.Errorf("the store still has %v, %v", records, err)
	}
}

// A replica that skips a split must not keep the child's half, which a later replica of the child would not delete.
func TestRestoreAfterSplitDeletesTheOtherHalf(t *testing.T) {
	leader, follower, fresh := openFamily(t, vfs.NewMem()), openFamily(t, vfs.NewMem()), openTestStore(t, vfs.NewMem())
	splitFamily(t, leader)
	var keys []int
	for _, s := range []*Store{follower, fresh} {
		if err := s.Restore(parentShard, bytes.NewReader(streamOf(t, leader, parentShard))); err != nil {
			t.Fatal(err)
		}
		checkScans(t, s, parentShard, 4)
		records, err := rawRecords(s, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, len(records))
	}
	if keys[0] != keys[1] {
		t.Errorf("the follower has %d keys, and a new replica %d", keys[0], keys[1])
	}
}

func TestClearFreesSpaceBesideRelative(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openTestStore(t, vfs.NewMem())
		random := rand.NewChaCha8([32]byte{})
		for i := range 200 {
			b := record.Batch{Object: actor.ID{0: byte(i), 7: parentShard + byte(i%2)*testShards}, Class: "C"}
			b.Writes = []record.Write{{Key: "k", Value: make([]byte, 50_000)}}
			_, _ = random.Read(b.Writes[0].Value)
			if err := s.Apply(parentShard, [][]byte{b.Append(nil)}, uint64(i+1), nil); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.db.Compact(t.Context(), nil, []byte(localPrefix), false); err != nil {
			t.Fatal(err)
		}
		before := s.Size(parentShard)
		if err := errors.Join(s.Split(parentShard, 201, nil, 201), s.Clear(childShard)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if after := s.Size(parentShard); after > before*6/10 {
			t.Errorf("%d of %d bytes remain after half was cleared", after, before)
		}
	})
}
