package deployments

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

type objectCaller struct {
	node   *hosttest.Node
	target record.Target
}

// Do implements actor.Caller.
func (c objectCaller) Do(_ context.Context, r *http.Request) (*http.Response, error) {
	resp, body, err := c.node.StartRequest(c.target, r).Wait()
	if err == nil {
		resp.Body = io.NopCloser(strings.NewReader(body))
	}
	return resp, err
}

// A bundle can be fetched only after all of its parts have been uploaded.
func TestBundles(t *testing.T) {
	body := make([]byte, 3*PartBytes/2)
	for i := range body {
		body[i] = byte(rand.Uint32()) // incompressible
	}
	b := &bundle.Bundle{Script: "a", Main: "a.js", CompatibilityDate: "2026-12-01", Modules: []bundle.Module{
		{Name: "a.js", Kind: bundle.ModuleJS}, {Name: "a.bin", Kind: bundle.ModuleData, Body: body},
	}}
	id, err := b.Hash()
	if err != nil {
		t.Fatal(err)
	}
	packed, err := b.Pack()
	if err != nil {
		t.Fatal(err)
	}
	node := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Bundle": newBundleClass()}})
	object := objectCaller{node, node.Target("Bundle", id)}
	put := func(number, of int) error {
		part := packed[min(len(packed), number*PartBytes):min(len(packed), (number+1)*PartBytes)]
		_, err := actor.Invoke[struct{}](t.Context(), object, "put", bundlePart{Number: number, Of: of, Body: part})
		return err
	}
	parts := (len(packed) + PartBytes - 1) / PartBytes
	for i := range parts {
		if _, err := fetchBundle(t.Context(), object, id); !errors.Is(err, errNoBundle) {
			t.Errorf("Fetch with %d of %d parts: %v, want errNoBundle", i, parts, err)
		}
		if err := put(i, parts); err != nil {
			t.Fatal(err)
		}
	}
	if err := put(0, parts); err != nil { // a retry
		t.Fatal(err)
	}
	got, err := fetchBundle(t.Context(), object, id)
	if err != nil || len(got.Modules) != 2 {
		t.Errorf("Fetch = %v, %v", got, err)
	}
	if _, err := fetchBundle(t.Context(), object, version(1).ID); !errors.Is(err, errNoBundle) {
		t.Errorf("Fetch of a bundle of another name: %v, want errNoBundle", err)
	}
	for _, wrong := range [][2]int{{0, 0}, {-1, 2}, {2, 2}, {0, maxParts + 1}} {
		if err := put(max(wrong[0], 0), wrong[1]); wrong[0] >= 0 && err == nil {
			t.Errorf("part %d of %d is taken", wrong[0], wrong[1])
		}
	}
	for _, r := range []TrialLoadReport{{Node: "a", Trial: 1}, {Node: "b", Trial: 2}, {Node: "a", Trial: 2, Error: "no"}} {
		if _, err := actor.Invoke[struct{}](t.Context(), object, "report", r); err != nil {
			t.Fatal(err)
		}
	}
	defer func() {
		if _, err := actor.Invoke[struct{}](t.Context(), object, "delete", struct{}{}); err != nil {
			t.Error(err)
		}
		if _, err := fetchBundle(t.Context(), object, id); !errors.Is(err, errNoBundle) {
			t.Errorf("Fetch of a bundle that was deleted: %v, want errNoBundle", err)
		}
	}()
	reports, err := actor.Invoke[[]TrialLoadReport](t.Context(), object, "reports", 2)
	if err != nil || len(reports) != 2 || reports[0].Error != "no" {
		t.Errorf("reports = %v, %v", reports, err)
	}
}

func TestStaleNodeCannotDeleteRecordedBundle(t *testing.T) {
	b := &bundle.Bundle{
		Script: "a", Main: "a.js", CompatibilityDate: "2026-12-01", Modules: []bundle.Module{{Name: "a.js", Kind: bundle.ModuleJS}},
	}
	id, hashErr := b.Hash()
	packed, packErr := b.Pack()
	if err := errors.Join(hashErr, packErr); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name string
		pins []uint64
		seen uint64 // the project revision that the deleting node has read
		want error
	}{
		{"never recorded", nil, 0, errNoBundle},
		{"first version", []uint64{0}, 0, nil},
		{"stale deletion", []uint64{7}, 5, nil},
		{"concurrent update", []uint64{7}, 7, nil},
		{"stale pin", []uint64{7, 3}, 5, nil},
		{"removed later", []uint64{7}, 8, errNoBundle},
	} {
		t.Run(test.name, func(t *testing.T) {
			node := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Bundle": newBundleClass()}})
			ctx, object := t.Context(), objectCaller{node, node.Target("Bundle", id)}
			if _, err := actor.Invoke[struct{}](ctx, object, "put", bundlePart{Of: 1, Body: packed}); err != nil {
				t.Fatal(err)
			}
			for _, revision := range test.pins {
				if err := pinBundle(ctx, object, id, revision); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := actor.Invoke[struct{}](ctx, object, "delete", projectRevision{test.seen}); err != nil {
				t.Fatal(err)
			}
			if _, err := fetchBundle(ctx, object, id); !errors.Is(err, test.want) {
				t.Errorf("fetchBundle after the deletion = %v, want %v", err, test.want)
			}
			if err := pinBundle(ctx, object, id, 9); !errors.Is(err, test.want) {
				t.Errorf("pinBundle after the deletion = %v, want %v", err, test.want)
			}
		})
	}
}
