package record

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

// mutatePage returns a copy of page with random runs overwritten.
func mutatePage(random *rand.Rand, page []byte) []byte {
	page = bytes.Clone(page)
	for range random.IntN(6) {
		at := random.IntN(len(page))
		for i := at; i < min(at+random.IntN(40), len(page)); i++ {
			page[i] = byte(random.Uint32())
		}
	}
	return page
}

func TestPageChangeRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	page := make([]byte, 1024)
	for range 2000 {
		next := mutatePage(random, page)
		for _, old := range [][]byte{page, nil, page[:512]} {
			c := ChangePage(7, old, next)
			got, err := c.Apply(old)
			if err != nil || !bytes.Equal(got, next) {
				t.Fatalf("Apply of %+v = %x, %v, want %x", c, got, err, next)
			}
			if !validPatch(c.Patch) || len(c.Patch) > PageBytes(next) {
				t.Fatalf("the patch %x is rejected, or larger than a page of %d bytes", c.Patch, len(next))
			}
		}
		page = next
	}
}

func TestPagePatchSize(t *testing.T) {
	old := bytes.Repeat([]byte{3}, 4096)
	page := bytes.Clone(old)
	copy(page[100:], "0123456789")
	page[4000] = 0
	if c := ChangePage(1, old, page); len(c.Patch) > 20 {
		t.Errorf("11 bytes changed make a patch of %d", len(c.Patch))
	}
	if c := ChangePage(1, nil, make([]byte, 4096)); len(c.Patch) > 2 {
		t.Errorf("an empty page makes a patch of %d bytes", len(c.Patch))
	}
}

func TestPageChangeRejectsWrongBase(t *testing.T) {
	old := make([]byte, 4096)
	page := bytes.Clone(old)
	page[9] = 1
	c := ChangePage(1, old, page)
	old[4000] = 1
	for what, old := range map[string][]byte{"another page": old, "none": nil, "a smaller one": old[:2048]} {
		if got, err := c.Apply(old); !errors.Is(err, ErrCorrupt) {
			t.Errorf("Apply to %s = %d bytes, %v, want ErrCorrupt", what, len(got), err)
		}
	}
}

func TestBatchEncodesPages(t *testing.T) {
	old, page := make([]byte, 512), bytes.Repeat([]byte{1}, 512)
	b := &Batch{Object: actor.ID{1}, Pages: []PageChange{ChangePage(1, old, page), {Number: 2}, ChangePage(300, nil, page)}}
	data := b.Append(nil)
	got, err := DecodeBatch(data)
	if err != nil || len(got.Pages) != 3 || !bytes.Equal(got.Append(nil), data) {
		t.Fatalf("DecodeBatch = %+v, %v", got, err)
	}
	for _, c := range got.Pages {
		if c.Op == PageRemoved {
			continue
		}
		if again, err := c.Apply(old); err != nil || !bytes.Equal(again, page) {
			t.Errorf("page %d = %x, %v", c.Number, again, err)
		}
	}
}
