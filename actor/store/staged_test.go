package store

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// swapTest holds a store with one object, and the keys that the object must have.
type swapTest struct {
	*Store

	t     *testing.T
	index uint64
	want  map[string][]byte
}

func (s *swapTest) apply(batches ...record.Batch) {
	s.t.Helper()
	var encoded [][]byte
	for _, b := range batches {
		encoded = append(encoded, b.Append(nil))
	}
	s.index++
	if err := s.Apply(0, encoded, s.index, nil); err != nil {
		s.t.Fatal(err)
	}
}

// stage stores the old keys, and stages the writes that turn them into the wanted ones.
func (s *swapTest) stage(old map[string][]byte) {
	all := maps.Clone(old)
	maps.Copy(all, s.want)
	stored, staged := record.Batch{Class: "C"}, record.Batch{Admin: record.AdminStage}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		before, had := old[key]
		if had {
			stored.Writes = append(stored.Writes, record.Write{Key: key, Value: before})
		}
		if after, has := s.want[key]; has != had || !bytes.Equal(before, after) {
			staged.Writes = append(staged.Writes, record.Write{Key: key, Value: after, Delete: !has})
		}
	}
	s.apply(stored, staged)
}

// check compares everything that may read the object during a swap, and reports whether steps remain.
func (s *swapTest) check() (swapping bool) {
	s.t.Helper()
	p, err := s.SnapshotObject(actor.ID{})
	if err != nil {
		s.t.Fatal(err)
	}
	defer p.Close()
	if empty, err := p.Empty(); empty || err != nil {
		s.t.Errorf("after entry %d, Empty = %t, %v", s.index, empty, err)
	}
	keys := slices.Sorted(maps.Keys(s.want))
	var exported []string
	var stream bytes.Buffer
	if err = p.Export(&stream); err == nil {
		_, err = ReadObject(&stream, nil, func(key string, value []byte) error {
			if exported = append(exported, key); !bytes.Equal(value, s.want[key]) {
				return fmt.Errorf("key %q has a wrong value", key)
			}
			return nil
		}, nil)
	}
	if err != nil || !slices.Equal(exported, keys) {
		s.t.Errorf("after entry %d, the export has %q, %v, want %q", s.index, exported, err, keys)
	}
	want := slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, "2") || key < "22" })
	var page []string
	err = p.Keys("2", "22", func(key string, _ []byte) bool { page = append(page, key); return len(page) < 3 })
	if want = want[:min(3, len(want))]; err != nil || !slices.Equal(page, want) {
		s.t.Errorf("after entry %d, a page has %q, %v, want %q", s.index, page, err, want)
	}
	return p.Record().Swapping
}

// finish runs the swap, with the given number of steps in each entry, and returns the number of entries.
func (s *swapTest) finish(steps int) (entries int) {
	s.t.Helper()
	discard := record.Batch{Admin: record.AdminDiscard, DeleteIfEmpty: true}
	s.apply(record.Batch{Admin: record.AdminSwap}, discard)
	for entries = 1; s.check(); entries++ {
		s.apply(append(slices.Repeat([]record.Batch{{Admin: record.AdminNextStep}}, steps), discard)...)
	}
	if n, err := s.KeyCount(); n != len(s.want)+1 || err != nil {
		s.t.Errorf("KeyCount = %d, %v, want %d keys and a record", n, err, len(s.want))
	}
	return entries
}

// From the swap on, the object has its new keys, however far the steps have come.
func TestSwapInSteps(t *testing.T) {
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, old := &swapTest{Store: openTestStore(t, vfs.NewMem()), t: t, want: map[string][]byte{"": {1}}}, make(map[string][]byte)
		for i := range 40 {
			key := fmt.Sprint(i)
			if random.IntN(3) > 0 {
				old[key] = []byte(key)
			}
			switch {
			case i%8 == 7:
				s.want[key] = make([]byte, stepBytes/2)
			case random.IntN(3) > 0:
				s.want[key] = []byte(key + strings.Repeat("+", random.IntN(2)))
			}
		}
		s.stage(old)
		if steps := int(seed) + 1; s.finish(steps) < 2 {
			t.Errorf("seed %d: the swap applied all writes at once", seed)
		}
	}
}

// The first step would end just after the deletion of the last old key.
func TestObjectIsNotEmptyBetweenSteps(t *testing.T) {
	const keyBytes = 1 << 10
	s, old := &swapTest{Store: openTestStore(t, vfs.NewMem()), t: t, want: map[string][]byte{"y": {1}, "z": {1}}}, make(map[string][]byte)
	for i := range stepBytes / keyBytes {
		old[fmt.Sprintf("%0*d", keyBytes-objectKeyBytes, i)] = []byte{1}
	}
	s.stage(old)
	if entries := s.finish(1); entries != 2 {
		t.Errorf("the swap took %d entries, want 2", entries)
	}
}
