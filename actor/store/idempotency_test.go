package store

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// checkIdempotency compares an object's idempotency records with the model.
func checkIdempotency(s *Store, id actor.ID, o *modelObject) error {
	want := record.IdempotencyTotals{}
	for _, key := range []string{"a", "a\x00", "b", "\xff"} {
		got, ok, err := s.IdempotencyRecord(id, key)
		if err != nil {
			return err
		}
		record, exists := o.idempotency[key]
		if ok != exists || !reflect.DeepEqual(got, record) {
			return fmt.Errorf("IdempotencyRecord(%q) = %+v, %v, want %+v, %v", key, got, ok, record, exists)
		}
		if exists {
			want.Keys++
			want.Bytes += uint64(len(key) + len(appendIdempotencyRecord(nil, &record)))
		}
	}
	if got, err := s.IdempotencyTotals(id); err != nil || got != want {
		return fmt.Errorf("IdempotencyTotals = %+v, %w, want %+v", got, err, want)
	}
	return nil
}

// checkExpiries checks ExpiredKeys at every relevant cutoff time.
func checkExpiries(s *Store, m *storeModel, shard uint32) error {
	var all []ExpiredIdempotencyKey
	for id, o := range m.objects {
		if testShardOf(id) == shard {
			for _, key := range slices.Collect(maps.Keys(o.idempotency)) {
				all = append(all, ExpiredIdempotencyKey{Object: id, Key: key, Expires: o.idempotency[key].Expires})
			}
		}
	}
	slices.SortFunc(all, func(a, b ExpiredIdempotencyKey) int {
		return cmp.Or(cmp.Compare(a.Expires, b.Expires), bytes.Compare(a.Object[:], b.Object[:]), cmp.Compare(a.Key, b.Key))
	})
	for limit := range len(all) + 2 {
		for _, until := range []int64{-8, -7, 0, 1, 10, 11, 1 << 50} {
			expired, next, err := s.ExpiredKeys(shard, until, limit)
			if err != nil {
				return err
			}
			n := 0
			for n < len(all) && n < limit && all[n].Expires <= until {
				n++
			}
			wantNext := int64(0)
			if n < len(all) {
				wantNext = all[n].Expires
			}
			if !slices.Equal(expired, all[:n]) || next != wantNext {
				return fmt.Errorf("ExpiredKeys(%d, %d, %d) = %v, %d, want %v, %d", shard, until, limit, expired, next, all[:n], wantNext)
			}
		}
	}
	return nil
}
