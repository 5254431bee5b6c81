package record

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"
)

// Existing Raft logs contain this encoding, so it must never change.
func TestBatchVersion1NeverChanges(t *testing.T) {
	want := "010d" + "0100000000000000000000000000000000000000000000000000000000000002" +
		"0843686174526f6f6d" + "076772c3b6c39f65" + "ac02" +
		"04" + "000200" + "016100" + "02610001" + "016204017b7d" +
		"01" + "8080808080" + "40" + "09" + "feffffffffffffffff01" + "ff" +
		"07" +
		"01" + "00000000000000070000000000000009" + "02" + "0178" + "00" + "0463686174" +
		"04" + "00000000000000070000000000000009" + "ffffffffffffffffff01" +
		"03" + "00000000000000070000000000000009" + "030102" +
		"03" + "00000000000000070000000000000009" + "01" +
		"03" + "00000000000000070000000000000009" + "00" +
		"05" + "00000000000000070000000000000009" + "01" + strings.Repeat("00", 30) + "02" + "0000000000000008000000000000000a" + "ac02" +
		"02" + "00000000000000070000000000000009" +
		"0470696e67" + "04706f6e67"
	b := fullBatch()
	b.DeleteIfEmpty = false
	if got := hex.EncodeToString(b.AppendAs(nil, BatchVersion1)); got != want {
		t.Errorf("Append = %s\nwant     %s", got, want)
	}
}

func TestDecodeBatchVersion1RejectsMalformed(t *testing.T) {
	object := strings.Repeat("\x00", 32)
	head := "\x01\x00" + object + "\x00\x00\x00" // up to the frame
	for what, data := range map[string]string{
		"version only":               "\x01",
		"version 0":                  "\x00" + head[1:] + "\x00\x00",
		"no idempotency keys":        "\x01\x40" + head[2:] + "\x00\x00\x00",
		"an unknown key op":          "\x01\x40" + head[2:] + "\x00\x00\x01\x04\x01k\x00",
		"an empty idempotency key":   "\x01\x40" + head[2:] + "\x00\x00\x01\x03\x00\x00\x00",
		"missing fingerprint":        "\x01\x40" + head[2:] + "\x00\x00\x01\x01\x01k\x00" + object[:31],
		"an empty response":          "\x01\x40" + head[2:] + "\x00\x00\x01\x02\x01k\x00" + object + "\x00",
		"empty outbox change":        "\x01\x20" + head[2:] + "\x00\x00\x00\x00",
		"an empty outbox part":       "\x01\x20" + head[2:] + "\x00\x00\x01\x01\x01\x01",
		"an outbox part twice":       "\x01\x20" + head[2:] + "\x00\x00\x00\x02\x01\x00",
		"truncated quarantine state": "\x01\x80" + head[2:] + "\x00\x00\x00\x00\x01",
		"both automatic replies":     "\x01\x18" + head[2:] + "\x00\x00\x00\x00",
		"trailing byte":              head + "\x00\x00\x00",
		"non-minimal varint":         head + "\x80\x00\x00",
		"number beyond 64 bits":      head[:len(head)-1] + "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02\x00\x00",
		"more writes than bytes":     head + "\xff\xff\xff\xff\x0f\x00",
		"keys out of order":          head + "\x02\x01b\x00\x01a\x00\x00",
		"a key twice":                head + "\x02\x01a\x00\x01a\x00\x00",
		"key longer than the data":   head + "\x01\x05a\x00\x00",
		"value longer than the data": head + "\x01\x01a\x09v\x00",
		"oversized key":              head + "\x01\x81\x80\x04" + strings.Repeat("k", MaxTextBytes+1) + "\x00\x00",
		"unknown alarm op":           "\x01\x04" + head[2:] + "\x00\x03\x00\x00",
		"alarm op keep":              "\x01\x04" + head[2:] + "\x00\x00\x00\x00",
		"unknown socket op":          head + "\x00\x01\x05" + object[:16],
		"socket op 0":                head + "\x00\x01\x00" + object[:16],
		"more tags than bytes":       head + "\x00\x01\x01" + object[:16] + "\xff\x01\x00",
		"more sockets than bytes":    head + "\x00\x03\x02" + object[:16],
	} {
		if b, err := DecodeBatch([]byte(data)); !errors.Is(err, ErrBadBatch) {
			t.Errorf("DecodeBatch of %s = %+v, %v, want ErrBadBatch", what, b, err)
		}
	}
	if _, err := DecodeBatch([]byte(head + "\x00\x00")); err != nil {
		t.Errorf("DecodeBatch of a minimal batch: %v", err)
	}
}
