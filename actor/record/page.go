package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/field"
)

// PageChange modifies one SQL database page. Most changes touch few bytes, so they are sent as a
// patch: the page size, followed by runs of (bytes to skip, length, new bytes).
type PageChange struct {
	Number uint32
	Op     PageOp
	Sum    uint32 // CRC-32C of the page after the change
	Patch  []byte
}

// PageOp is an operation on a page.
type PageOp uint8

// The values are part of the disk format.
const (
	PageRemoved PageOp = 0
	PageNew     PageOp = 1 // the patch is applied to zeros
	PageChanged PageOp = 2 // the patch is applied to the page that is stored
)

// PageBank is one of an object's two ranges of page numbers, 0 or 1. The object uses the active
// bank. An import fills the inactive bank and then makes it the active one. Page numbers in batches
// and in the state store carry the bank in their highest bit.
type PageBank uint8

// MaxPageNumber is the highest page number within a bank.
const MaxPageNumber = 1<<31 - 1

// BankOf returns the bank of a stored page number.
func BankOf(stored uint32) PageBank { return PageBank(stored >> 31) }

// Page returns the number under which a page of the bank is stored.
func (b PageBank) Page(number uint32) uint32 { return uint32(b)<<31 | number }

// Other returns the other bank.
func (b PageBank) Other() PageBank { return b ^ 1 }

// MaxPageBytes is the largest page that the format allows.
const MaxPageBytes = 64 << 10

// PageBytes returns an upper bound on the encoded size of a change that produces page.
func PageBytes(page []byte) int { return len(page) + pageOverhead }

// pageOverhead is the most that the encoding adds to a page. It counts only the first run's header,
// because each later header replaces at least as many unchanged bytes.
const pageOverhead = 24

const (
	minPageBytes = 2
	// minRunGap is the smallest gap between runs. A shorter gap is cheaper to copy than to skip.
	minRunGap = 4
)

// ChangePage returns a compact change from old to page. old is nil for a new page, and page is nil
// for a deletion.
func ChangePage(number uint32, old, page []byte) PageChange {
	if page == nil {
		return PageChange{Number: number}
	}
	c := PageChange{Number: number, Op: PageNew, Sum: PageChecksum(page)}
	if len(old) == len(page) {
		c.Op, c.Patch = PageChanged, appendPatch(nil, old, page)
		if len(c.Patch) < len(page)/4 {
			return c
		}
	}
	if whole := appendPatch(nil, make([]byte, len(page)), page); c.Op == PageNew || len(whole) < len(c.Patch) {
		c.Op, c.Patch = PageNew, whole
	}
	return c
}

// Apply returns the patched page without modifying old. It returns ErrCorrupt if the patch does not
// fit old.
func (c *PageChange) Apply(old []byte) ([]byte, error) {
	r := field.NewReader(c.Patch)
	page := make([]byte, r.Uvarint())
	if c.Op == PageChanged {
		if len(old) != len(page) {
			return nil, fmt.Errorf("%w: page %d has %d bytes, but the patch expects %d", ErrCorrupt, c.Number, len(old), len(page))
		}
		copy(page, old)
	}
	for at := 0; r.Len() > 0; {
		at += int(r.Uvarint())
		at += copy(page[at:], r.Bytes(len(page)))
	}
	if sum := PageChecksum(page); sum != c.Sum {
		return nil, fmt.Errorf("%w: patched page %d has checksum %08x, want %08x", ErrCorrupt, c.Number, sum, c.Sum)
	}
	return page, nil
}

// PageChecksum returns the CRC-32C of a page.
func PageChecksum(page []byte) uint32 { return crc32.Checksum(page, crc32.MakeTable(crc32.Castagnoli)) }

// appendPatch appends the patch from old to page, which must have equal lengths.
func appendPatch(dst, old, page []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(page)))
	last := 0
	for from := nextDifference(old, page, 0); from < len(page); {
		to := from + 1
		next := nextDifference(old, page, to)
		for next < len(page) && next-to < minRunGap {
			to = next + 1
			next = nextDifference(old, page, to)
		}
		dst = binary.AppendUvarint(dst, uint64(from-last))
		dst = binary.AppendUvarint(dst, uint64(to-from))
		dst = append(dst, page[from:to]...)
		last, from = to, next
	}
	return dst
}

// nextDifference returns the next index where a and b differ, or len(a) if there is none.
func nextDifference(a, b []byte, at int) int {
	for ; len(a)-at >= 8; at += 8 {
		if binary.LittleEndian.Uint64(a[at:]) != binary.LittleEndian.Uint64(b[at:]) {
			break
		}
	}
	for at < len(a) && a[at] == b[at] {
		at++
	}
	return at
}

func validPatch(patch []byte) bool {
	r := field.NewReader(patch)
	size := r.Uvarint()
	if size == 0 || size > MaxPageBytes {
		return false
	}
	for at := uint64(0); r.Len() > 0; {
		skip := r.Uvarint()
		run := r.Bytes(MaxPageBytes)
		if skip > size || len(run) == 0 {
			return false
		}
		if at += skip + uint64(len(run)); at > size {
			return false
		}
	}
	return r.Done()
}

func appendPages(dst []byte, pages []PageChange) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(pages)))
	for i := range pages {
		c := &pages[i]
		if i > 0 && pages[i-1].Number >= c.Number {
			panic(fmt.Sprintf("actor: batch with page %d after page %d", c.Number, pages[i-1].Number))
		}
		dst = append(binary.AppendUvarint(dst, uint64(c.Number)), byte(c.Op))
		switch {
		case c.Op == PageRemoved:
			continue
		case c.Op > PageChanged || !validPatch(c.Patch):
			panic(fmt.Sprintf("actor: batch with a bad change of page %d, op %d", c.Number, c.Op))
		}
		dst = binary.BigEndian.AppendUint32(dst, c.Sum)
		dst = append(binary.AppendUvarint(dst, uint64(len(c.Patch))), c.Patch...)
	}
	return dst
}

// maxPatchBytes leaves room for a whole page plus run headers.
const maxPatchBytes = 2 * MaxPageBytes

func (b *Batch) decodePages(r *field.Reader) {
	n := r.Count(minPageBytes)
	b.Pages = slices.Grow(b.Pages, n)
	for i := range n {
		number := r.Uvarint()
		c := PageChange{Number: uint32(number), Op: PageOp(r.Byte())}
		good := number == uint64(c.Number) && c.Op <= PageChanged && (i == 0 || b.Pages[i-1].Number < c.Number)
		if good && c.Op != PageRemoved {
			if sum := r.Fixed(4); sum != nil {
				c.Sum = binary.BigEndian.Uint32(sum)
			}
			c.Patch = r.Bytes(maxPatchBytes)
			good = validPatch(c.Patch)
		}
		if r.Failed() || !good {
			r.Fail()
			return
		}
		b.Pages = append(b.Pages, c)
	}
}
