package cluster

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func TestPromiseStore(t *testing.T) {
	fs := vfs.NewCrashableMem()
	dir, err := datadir.Open(fs, testDir, "b", "")
	if err != nil {
		t.Fatal(err)
	}
	p, err := openPromiseStore(dir, fault.Set{})
	if err != nil {
		t.Fatal(err)
	}
	// crash returns the store as a power loss would leave it.
	crash := func() *promiseStore {
		t.Helper()
		left, err := datadir.Open(fs.CrashClone(vfs.CrashCloneCfg{}), testDir, "", "")
		if err != nil {
			t.Fatal(err)
		}
		after, err := openPromiseStore(left, fault.Set{})
		if err != nil {
			t.Fatal(err)
		}
		return after
	}
	c := promiseRequest{Node: "c", Directory: "00112233aabbccdd"}
	d := promiseRequest{Node: "d", Directory: "00112233aabbccee"}

	if candidate, err := p.promiseSelf(false); err != nil || !candidate {
		t.Fatalf("stand = %v, %v", candidate, err)
	}
	if candidate, err := p.promiseSelf(true); err != nil || !candidate {
		t.Fatalf("stand and ask = %v, %v", candidate, err)
	}
	if promise, err := p.grant(c); err != nil || promise.Node != "b" {
		t.Errorf("a candidate that has asked others gives its promise to %+v, %v, want itself", promise, err)
	}
	if promise := crash().current(); promise.Node != "b" || !promise.Asked {
		t.Errorf("promise after a crash = %+v", promise)
	}
	if candidate, err := p.promiseSelf(false); err != nil || !candidate { // withdraw, as if no peer had promised
		t.Fatalf("stand = %v, %v", candidate, err)
	}
	if promise, err := p.grant(c); err != nil || promise.Node != "c" {
		t.Errorf("a candidate without promises gives its promise to %+v, %v, want c", promise, err)
	}
	if promise := crash().current(); promise.Node != "c" || promise.Directory != c.Directory {
		t.Errorf("promise after a crash = %+v, want c", promise)
	}
	if promise, err := p.grant(d); err != nil || promise.Node != "c" {
		t.Errorf("second promise goes to %+v, %v, want c", promise, err)
	}
	if candidate, err := p.promiseSelf(true); err != nil || candidate {
		t.Errorf("stand after a promise to c = %v, %v, want false", candidate, err)
	}
	if promise, err := crash().grant(c); err != nil || promise.Node != "c" {
		t.Errorf("the promise asked for again = %+v, %v, want c", promise, err)
	}
	if err := p.remove(); err != nil {
		t.Fatal(err)
	}
	if promise := p.current(); promise.Node != "" {
		t.Errorf("promise once kept = %+v", promise)
	}
}

func FuzzDecodePromise(f *testing.F) {
	f.Add([]byte(`{"version":1,"node":"a","directory":"0011223344556677","asked":true}`))
	f.Add([]byte(`{"version":2}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		promise, err := decodePromise(data)
		if err != nil {
			if !errors.Is(err, codec.ErrCorrupt) && !errors.Is(err, codec.ErrUnknownVersion) {
				t.Errorf("decodePromise(%q) = %v, want ErrCorrupt or ErrUnknownVersion", data, err)
			}
			return
		}
		if promise.Version != promiseVersion || replica.ValidateName(promise.Node) != nil {
			t.Errorf("decodePromise(%q) = %+v", data, promise)
		}
	})
}
