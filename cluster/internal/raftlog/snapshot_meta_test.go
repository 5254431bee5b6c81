package raftlog

import (
	"errors"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
)

func TestDecodeSnapshotMeta(t *testing.T) {
	const good = `{"version":1,"index":9,"term":2,"servers":[{"id":"a","address":"a","suffrage":0}],"configuration_index":1}`
	if _, err := decodeSnapshotMeta([]byte(good)); err != nil {
		t.Errorf("decodeStub = %v", err)
	}
	for data, want := range map[string]error{
		`{`:             codec.ErrCorrupt,
		`{"version":2}`: codec.ErrUnknownVersion,
		`{"version":1,"index":9,"term":2,"servers":[{"id":"a"}],"size":5}`:                   codec.ErrCorrupt,
		`{"version":1,"index":9,"term":2,"servers":[{"id":"a"}],"file":"0-1"}`:               codec.ErrCorrupt,
		`{"version":1,"index":9,"term":2,"servers":[{"id":"a"}],"file":"0-1","size":-5}`:     codec.ErrCorrupt,
		`{"version":1,"index":0,"term":2,"servers":[{"id":"a"}]}`:                            codec.ErrCorrupt,
		`{"version":1,"index":1,"term":2,"servers":[]}`:                                      codec.ErrCorrupt,
		`{"version":1,"index":1,"term":2,"servers":[{"id":"a","suffrage":9}]}`:               codec.ErrCorrupt,
		`{"version":1,"index":1,"term":2,"servers":[{"id":""}]}`:                             codec.ErrCorrupt,
		`{"version":1,"index":1,"term":2,"servers":[{"id":"a"}],"configuration_index":17}`:   codec.ErrCorrupt,
		`{"version":1,"index":"1","term":2,"servers":[{"id":"a"}],"configuration_index":17}`: codec.ErrCorrupt,
	} {
		if _, err := decodeSnapshotMeta([]byte(data)); !errors.Is(err, want) {
			t.Errorf("decodeStub(%s) = %v, want %v", data, err, want)
		}
	}
}
