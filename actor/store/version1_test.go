package store

import (
	"bytes"
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// The log and the state of a shard in testdata/version1 are of the last program that
// wrote batches of version 1. Replicas of either program that apply the same log must
// come to the same bytes, or one of them would send the other what it does not have.
func TestVersion1GivesTheSameState(t *testing.T) {
	want, err := os.ReadFile("testdata/version1/state")
	if err != nil {
		t.Fatal(err)
	}
	log, err := os.ReadFile("testdata/version1/log")
	if err != nil {
		t.Fatal(err)
	}
	store := openTestStore(t, vfs.NewMem())
	var entry [][]byte
	index := ""
	apply := func() {
		if n, err := strconv.ParseUint(index, 10, 64); len(entry) > 0 && err == nil {
			if err := store.Apply(1, entry, n, nil); err != nil {
				t.Fatalf("entry %s: %v", index, err)
			}
		}
		entry = nil
	}
	for line := range strings.Lines(string(log)) {
		at, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		data, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		b, err := record.DecodeBatch(data)
		if err != nil {
			t.Fatalf("entry %s: %v", at, err)
		}
		if again := b.AppendAs(nil, record.BatchVersion1); !bytes.Equal(again, data) {
			t.Errorf("entry %s: a batch of version 1 comes back as\n%x, want\n%x", at, again, data)
		}
		if at != index {
			apply()
		}
		index, entry = at, append(entry, data)
	}
	apply()
	if got := streamOf(t, store, 1); !bytes.Equal(got, want) {
		t.Errorf("the log gives a state of %d bytes that differs from that of the old program, %d bytes", len(got), len(want))
	}

	// What the old program had, too, is taken as a snapshot, and read.
	restored := openTestStore(t, vfs.NewMem())
	if err := restored.Restore(1, bytes.NewReader(want)); err != nil {
		t.Fatal(err)
	}
	object := actor.ID{7: 1, 31: 9}
	var kept []byte
	acknowledged, err := restored.Outbox(object, func(_ uint64, part []byte) error { kept = append(kept, part...); return nil })
	if err != nil || len(kept) < 2 || kept[0] != 1 || kept[1] != 2 || acknowledged != nil {
		t.Errorf("outbox of the old program: %x, %v, %v, want a part of version 1 with two frames", kept, acknowledged, err)
	}
	if sockets, err := restored.Sockets(object); err != nil || len(sockets) != 1 || sockets[0].Session == (record.Session{}) {
		t.Errorf("sockets of the old program: %+v, %v, want one with a session", sockets, err)
	}
	if record, ok, err := restored.IdempotencyRecord(object, "b"); err != nil || !ok || string(record.Response) != "yes" {
		t.Errorf("request key of the old program: %+v, %v, %v, want an answer", record, ok, err)
	}
}
