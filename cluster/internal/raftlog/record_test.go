package raftlog

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
)

func FuzzRecord(f *testing.F) {
	for _, l := range []raft.Log{
		{Term: 1},
		{Term: 1 << 60, Type: raft.LogConfiguration, Data: []byte("data"), Extensions: []byte("ext"), AppendedAt: time.Unix(1, 2)},
	} {
		f.Add(appendRecord(nil, &l))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var l, again raft.Log
		if err := decodeRecord(data, 7, &l); err != nil {
			if !errors.Is(err, codec.ErrCorrupt) && !errors.Is(err, codec.ErrUnknownVersion) {
				t.Fatalf("decodeRecord(%x) = %v, want ErrCorrupt or ErrUnknownVersion", data, err)
			}
			return
		}
		if err := decodeRecord(appendRecord(nil, &l), 7, &again); err != nil || !reflect.DeepEqual(l, again) {
			t.Fatalf("decodeRecord(%x) = %+v, and encoded again %+v, %v", data, l, again, err)
		}
	})
}

func TestRecordRoundTrip(t *testing.T) {
	for _, want := range []raft.Log{
		{Index: 1, Term: 1},
		{Index: 2, Term: 9, Type: raft.LogNoop, AppendedAt: time.Unix(0, 1750000000000000001)},
		{Index: 3, Term: 1 << 50, Type: raft.LogConfiguration, Data: []byte("x"), Extensions: bytes.Repeat([]byte("e"), 300)},
	} {
		var got raft.Log
		if err := decodeRecord(appendRecord(nil, &want), want.Index, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decodeRecord(appendRecord(%+v)) = %+v, %v", want, got, err)
		}
	}
	for _, tt := range []struct {
		name string
		data []byte
		want error
	}{
		{"empty", nil, codec.ErrCorrupt},
		{"later version", []byte{2, 0, 1, 0, 0}, codec.ErrUnknownVersion},
		{"later type", []byte{1, 77, 1, 0, 0}, codec.ErrUnknownVersion},
		{"extensions beyond the end", []byte{1, 0, 1, 0, 9, 1}, codec.ErrCorrupt},
	} {
		if err := decodeRecord(tt.data, 1, &raft.Log{}); !errors.Is(err, tt.want) {
			t.Errorf("%s: decodeRecord = %v, want %v", tt.name, err, tt.want)
		}
	}
}

func FuzzSnapshotMeta(f *testing.F) {
	f.Add([]byte(`{"version":1,"index":9,"term":2,"servers":[{"id":"a","address":"a","suffrage":0}],"configuration_index":1}`))
	f.Add([]byte(`{"version":2}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := decodeSnapshotMeta(data)
		if err == nil && (s.Index == 0 || len(s.Servers) == 0) {
			t.Fatalf("decodeStub(%q) = %+v, which no snapshot can be", data, s)
		}
	})
}
