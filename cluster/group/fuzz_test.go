package group

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// encode is a reference encoder for the entries that submitLocked builds incrementally.
func (e entry) encode() []byte {
	if e.kind == entryOpen {
		return appendOpen(nil, e.term)
	}
	data := appendBatchesHeader(nil, e.term, e.epoch, e.seq, len(e.batches))
	for _, batch := range e.batches {
		data = field.AppendBytes(data, batch)
	}
	return data
}

func FuzzEntry(f *testing.F) {
	f.Add(entry{kind: entryOpen, term: 300}.encode())
	f.Add(entry{kind: entryBatches, term: 1, epoch: 2, seq: 3, batches: [][]byte{[]byte("a"), {}, bytes.Repeat([]byte("b"), 200)}}.encode())
	f.Add([]byte{1, 2, 1, 1, 1, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		e, err := decodeEntry(data)
		if err != nil {
			if !errors.Is(err, codec.ErrCorrupt) && !errors.Is(err, codec.ErrUnknownVersion) {
				t.Fatalf("decodeEntry(%x) = %v, want ErrCorrupt or ErrUnknownVersion", data, err)
			}
			return
		}
		again, err := decodeEntry(e.encode())
		if err != nil || !reflect.DeepEqual(again, e) {
			t.Fatalf("decodeEntry(%x) = %+v, and encoded again %+v, %v", data, e, again, err)
		}
	})
}

func FuzzFence(f *testing.F) {
	f.Add(fence{1, 2, 3}.append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := decodeFence(data)
		if err != nil || len(data) == 0 {
			return
		}
		if again, err := decodeFence(got.append(nil)); err != nil || again != got {
			t.Fatalf("decodeFence(%x) = %+v, and encoded again %+v, %v", data, got, again, err)
		}
	})
}
