package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
)

// PageChange changes one page of an object's pages (see host.Pages). Most changes touch a
// few bytes of a page, so a batch has only those, as a patch: the page's size and runs of
// bytes, each after a number of bytes that stay as they are.
type PageChange struct {
	Number uint32
	Op     PageOp
	Sum    uint32 // CRC-32C of the page after the change
	Patch  []byte
}

// PageOp says to what a patch is applied.
type PageOp uint8

// What becomes of a page. The numbers are part of the disk format.
const (
	PageRemoved PageOp = 0
	PageNew     PageOp = 1 // the patch is applied to zeros
	PageChanged PageOp = 2 // the patch is applied to the page that is stored
)

// PageBank is one of an object's two ranges of page numbers, 0 or 1. The object uses the active
// bank; an import fills the other one and then swaps them. Page numbers in batches and in the state
// store carry the bank in their highest bit.
type PageBank uint8

// MaxPageNumber is the highest page number within a bank.
const MaxPageNumber = 1<<31 - 1

// BankOf returns the bank of a stored page number.
func BankOf(stored uint32) PageBank { return PageBank(stored >> 31) }

// Page returns the number under which a page of the bank is stored.
func (b PageBank) Page(number uint32) uint32 { return uint32(b)<<31 | number }

// Other returns the other bank.
func (b PageBank) Other() PageBank { return b ^ 1 }

// MaxPageBytes bounds a page, as part of the format.
const MaxPageBytes = 64 << 10

// PageBytes returns what the change that makes a page takes at most in a batch.
func PageBytes(page []byte) int { return len(page) + pageOverhead }

// pageOverhead is the most that the encoding adds to a page: the heads of further runs take
// less than the bytes between them.
const pageOverhead = 24

const (
	minPageBytes = 2
	// minKept is how many bytes must stay as they are between two runs. Fewer cost less than
	// the head of another run.
	minKept = 4
)

// ChangePage returns the change that makes a page out of old, in whichever form is
// smaller. A nil old is a page that is not stored, and a nil page is removed.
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

// Apply returns the page after the change; old is the page that is stored and stays as it is. An
// error is an ErrCorrupt: old is not the page out of which the owner made the new one.
func (c *PageChange) Apply(old []byte) ([]byte, error) {
	r := Reader{data: c.Patch}
	page := make([]byte, r.Uvarint())
	if c.Op == PageChanged {
		if len(old) != len(page) {
			return nil, fmt.Errorf("%w: page %d has %d bytes, and its owner's %d", ErrCorrupt, c.Number, len(old), len(page))
		}
		copy(page, old)
	}
	for at := 0; len(r.data) > 0; {
		at += int(r.Uvarint())
		at += copy(page[at:], r.Bytes(len(page)))
	}
	if sum := PageChecksum(page); sum != c.Sum {
		return nil, fmt.Errorf("%w: page %d is not what its owner has: checksum %08x, want %08x", ErrCorrupt, c.Number, sum, c.Sum)
	}
	return page, nil
}

// PageChecksum returns the CRC-32C of a page.
func PageChecksum(page []byte) uint32 { return crc32.Checksum(page, crc32.MakeTable(crc32.Castagnoli)) }

// appendPatch appends what makes page out of old, which is as long.
func appendPatch(dst, old, page []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(page)))
	last := 0
	for from := differs(old, page, 0); from < len(page); {
		to := from + 1
		next := differs(old, page, to)
		for next < len(page) && next-to < minKept {
			to = next + 1
			next = differs(old, page, to)
		}
		dst = binary.AppendUvarint(dst, uint64(from-last))
		dst = binary.AppendUvarint(dst, uint64(to-from))
		dst = append(dst, page[from:to]...)
		last, from = to, next
	}
	return dst
}

// differs returns where a and b, which have the same length, differ next, or their length.
func differs(a, b []byte, at int) int {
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

// goodPatch reports whether a patch stays within its page.
func goodPatch(patch []byte) bool {
	r := Reader{data: patch}
	size := r.Uvarint()
	if size == 0 || size > MaxPageBytes {
		return false
	}
	for at := uint64(0); len(r.data) > 0; {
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
		case c.Op > PageChanged || !goodPatch(c.Patch):
			panic(fmt.Sprintf("actor: batch with a bad change of page %d, op %d", c.Number, c.Op))
		}
		dst = binary.BigEndian.AppendUint32(dst, c.Sum)
		dst = append(binary.AppendUvarint(dst, uint64(len(c.Patch))), c.Patch...)
	}
	return dst
}

// maxPatchBytes bounds a patch: runs are parted by minKept bytes, so their heads take less than those.
const maxPatchBytes = 2 * MaxPageBytes

func (b *Batch) decodePages(r *Reader) {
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
			good = goodPatch(c.Patch)
		}
		if r.bad || !good {
			r.Fail()
			return
		}
		b.Pages = append(b.Pages, c)
	}
}
