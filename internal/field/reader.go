package field

import (
	"encoding/binary"
	"math"
)

// NoLimit is the limit of a field that only the input limits.
const NoLimit = math.MaxInt

// Reader decodes fields from a byte slice. Errors are sticky: after a missing or non-canonical
// field all reads return zero values, so a decoder checks Done once at the end. Returned slices
// alias the input.
type Reader struct {
	data []byte
	bad  bool
}

// NewReader returns a reader of data.
func NewReader(data []byte) Reader { return Reader{data: data} }

// Done reports whether all input was consumed without error.
func (r *Reader) Done() bool { return !r.bad && len(r.data) == 0 }

// Failed reports whether the input was malformed.
func (r *Reader) Failed() bool { return r.bad }

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.data) }

// Fail marks the input as malformed.
func (r *Reader) Fail() {
	r.bad = true
	r.data = nil
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.data) == 0 {
		r.Fail()
		return 0
	}
	b := r.data[0]
	r.data = r.data[1:]
	return b
}

// Fixed reads n bytes. It returns nil on failure.
func (r *Reader) Fixed(n int) []byte {
	if n < 0 || n > len(r.data) {
		r.Fail()
		return nil
	}
	b := r.data[:n:n]
	r.data = r.data[n:]
	return b
}

// Uint64 reads 8 bytes, big endian.
func (r *Reader) Uint64() uint64 {
	if b := r.Fixed(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads an unsigned varint and rejects non-minimal encodings.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.data)
	if n <= 0 || (n > 1 && r.data[n-1] == 0) {
		r.Fail()
		return 0
	}
	r.data = r.data[n:]
	return v
}

// Varint reads a zigzag varint.
func (r *Reader) Varint() int64 {
	u := r.Uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// Bytes reads a length-prefixed slice of at most limit bytes.
func (r *Reader) Bytes(limit int) []byte {
	n := r.Uvarint()
	if n > uint64(limit) {
		r.Fail()
		return nil
	}
	return r.Fixed(int(n))
}

// Rest reads the remaining input, and fails if it exceeds limit bytes.
func (r *Reader) Rest(limit int) []byte {
	if len(r.data) > limit {
		r.Fail()
		return nil
	}
	return r.Fixed(len(r.data))
}

// Text is like Bytes but returns a string.
func (r *Reader) Text(limit int) string { return string(r.Bytes(limit)) }

// Optional is the inverse of AppendOptional, for at most limit bytes.
func (r *Reader) Optional(limit int) []byte {
	n := r.Uvarint()
	if n == 0 {
		return nil
	}
	if n-1 > uint64(limit) {
		r.Fail()
		return nil
	}
	return r.Fixed(int(n - 1))
}

// Count reads the length of a list whose elements take at least size bytes each. It fails if that many
// elements cannot fit in the remaining input, so a forged length cannot cause a huge allocation.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.data)/size) {
		r.Fail()
		return 0
	}
	return int(n)
}

// AppendBytes appends a length-prefixed slice to dst.
func AppendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// AppendText appends a length-prefixed string to dst.
func AppendText(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// AppendOptional appends 0 if b is nil, and otherwise len(b)+1 followed by b.
func AppendOptional(dst, b []byte) []byte {
	if b == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(b))+1)
	return append(dst, b...)
}
