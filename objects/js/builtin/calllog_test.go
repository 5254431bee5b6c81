package builtin

import (
	"bytes"
	"testing"
)

func FuzzDecodeCallRecord(f *testing.F) {
	f.Add([]byte{callRecordVersion})
	f.Add(encodeCallRecord([]LoggedCall{{ID: CallID{1}}, {ID: CallID{2}, Key: [32]byte{3}}}))
	f.Fuzz(func(t *testing.T, record []byte) {
		calls, err := decodeCallRecord(record)
		if again := encodeCallRecord(calls); err == nil && (len(calls) == 0 || !bytes.Equal(again, record)) {
			t.Errorf("decodeCallRecord(%x) = %v, which encodes as %x", record, calls, again)
		}
	})
}
