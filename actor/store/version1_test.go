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

// testdata/version1 holds a log and a snapshot from the last release that wrote version 1 batches.
// Old and new replicas must produce identical state from that log.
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
			t.Errorf("entry %s: a batch of version 1 round-trips as\n%x, want\n%x", at, again, data)
		}
		if at != index {
			apply()
		}
		index, entry = at, append(entry, data)
	}
	apply()
	if got := streamOf(t, store, 1); !bytes.Equal(got, want) {
		t.Errorf("the log gives a state of %d bytes that differs from that of the old release, %d bytes", len(got), len(want))
	}

	// The old snapshot can also be restored and read.
	restored := openTestStore(t, vfs.NewMem())
	if err := restored.Restore(1, bytes.NewReader(want)); err != nil {
		t.Fatal(err)
	}
	object := actor.ID{7: 1, 31: 9}
	var kept []byte
	acknowledged, err := restored.Outbox(object, func(_ uint64, part []byte) error { kept = append(kept, part...); return nil })
	if err != nil || len(kept) < 2 || kept[0] != 1 || kept[1] != 2 || acknowledged != nil {
		t.Errorf("outbox of the old release: %x, %v, %v, want a part of version 1 with two frames", kept, acknowledged, err)
	}
	if sockets, err := restored.Sockets(object); err != nil || len(sockets) != 1 || sockets[0].Session == (record.Session{}) {
		t.Errorf("sockets of the old release: %+v, %v, want one with a session", sockets, err)
	}
	if record, ok, err := restored.IdempotencyRecord(object, "b"); err != nil || !ok || string(record.Response) != "yes" {
		t.Errorf("idempotency key of the old release: %+v, %v, %v, want a response", record, ok, err)
	}
}
