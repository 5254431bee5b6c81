package field

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
)

func TestMalformedFieldsFail(t *testing.T) {
	for name, test := range map[string]struct {
		data string
		read func(*Reader)
	}{
		"non-minimal integer":   {"\x80\x00", func(r *Reader) { r.Uvarint() }},
		"integer over 64 bits":  {strings.Repeat("\xff", 9) + "\x02", func(r *Reader) { r.Uvarint() }},
		"non-minimal length":    {"\x81\x00a", func(r *Reader) { r.Bytes(NoLimit) }},
		"length beyond the end": {"\x02a", func(r *Reader) { r.Bytes(NoLimit) }},
		"length over the limit": {"\x02ab", func(r *Reader) { r.Bytes(1) }},
		"forged count":          {"\x02abc", func(r *Reader) { r.Count(2) }},
	} {
		r := NewReader([]byte(test.data))
		if test.read(&r); !r.Failed() || r.Done() || r.Byte() != 0 {
			t.Errorf("%s: the reader has not failed", name)
		}
	}
}

// Whatever is accepted has no other encoding.
func FuzzReader(f *testing.F) {
	f.Add([]byte("\xac\x02\x03\x01a\x02b"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := NewReader(data)
		again := binary.AppendVarint(binary.AppendUvarint(nil, r.Uvarint()), r.Varint())
		again = AppendOptional(AppendBytes(again, r.Bytes(NoLimit)), r.Optional(NoLimit))
		if r.Done() && !bytes.Equal(again, data) {
			t.Errorf("%x is encoded again as %x", data, again)
		}
	})
}
