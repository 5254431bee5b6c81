package table

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func TestWriteMetadata(t *testing.T) {
	table := &Table{}
	if reason := testForm().apply(table); reason != "" {
		t.Fatal(reason)
	}
	write := func(index uint64, name string, revision uint64, body string) string {
		t.Helper()
		data, err := EncodeCommand(Command{Write: &WriteMetadata{Name: name, Revision: revision, Body: []byte(body)}})
		if err != nil {
			t.Fatal(err)
		}
		next := *table
		next.Index = index
		reason, err := next.Apply(data)
		if err != nil {
			t.Fatal(err)
		}
		table = &next
		return reason
	}
	before := table
	for _, step := range []struct {
		index    uint64
		name     string
		revision uint64
		body     string
		want     string // part of the rejection; empty on success
		now      string
	}{
		{10, "a", 0, "one", "", "one"},
		{11, "a", 0, "two", "has changed", "one"},
		{12, "a", 10, "two", "", "two"},
		{13, "a", 10, "two", "", "two"}, // a retry
		{14, "a", 12, strings.Repeat("x", MaxMetadataBytes+1), "the limit is", "two"},
		{15, "", 0, "x", "name", ""},
		{16, "a", 10, "", "has changed", "two"},
		{17, "a", 12, "", "", ""},
		{18, "a", 12, "", "", ""},
		{19, "a", 12, "three", "has changed", ""},
		{20, "a", 0, "three", "", "three"},
	} {
		reason := write(step.index, step.name, step.revision, step.body)
		if (reason == "") != (step.want == "") || !strings.Contains(reason, step.want) {
			t.Errorf("at %d: %q, want %q", step.index, reason, step.want)
		}
		if now := string(table.Metadata.ByName[step.name].Body); now != step.now {
			t.Errorf("at %d the value is %q, want %q", step.index, now, step.now)
		}
	}
	if before.Metadata.ByName != nil || table.Metadata.Revision != 20 {
		t.Errorf("metadata = %+v, and an earlier table has %+v", table.Metadata, before.Metadata)
	}
	for i := range MaxMetadataEntries - 1 {
		if reason := write(uint64(30+i), fmt.Sprint("n", i), 0, "x"); reason != "" {
			t.Fatal(reason)
		}
	}
	if reason := write(200, "one more", 0, "x"); !strings.Contains(reason, "limit of") {
		t.Errorf("entry %d: %q, want a rejection", MaxMetadataEntries+1, reason)
	}
	data, err := table.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Decode(data); err != nil || !bytes.Equal(again.Metadata.ByName["a"].Body, []byte("three")) {
		t.Errorf("a table with metadata is read as %+v, %v", again.Metadata, err)
	}
}
