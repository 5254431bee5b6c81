package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
)

// Reasons why data cannot be used.
var (
	// ErrUnknownVersion means that the data was written in a form that this
	// program does not know, most likely by a newer one.
	ErrUnknownVersion = errors.New("cluster: unknown format version")
	// ErrCorrupt means that data on disk is damaged.
	ErrCorrupt = errors.New("cluster: data on disk is damaged")
	// ErrDataLoss means that what is on disk, each part sound by itself, does not fit
	// together: acknowledged writes are missing.
	ErrDataLoss = errors.New("cluster: acknowledged writes are missing")
)

// AppendBytes adds data behind its length, as Reader.Bytes reads it.
func AppendBytes(dst, data []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(data)))
	return append(dst, data...)
}

// Reader takes numbers and byte strings off the front of a buffer. After the
// first thing that does not fit it has failed, and everything else reads as zero.
type Reader struct {
	left   []byte
	failed bool
}

// NewReader returns a reader of data. What it returns aliases data.
func NewReader(data []byte) Reader { return Reader{left: data} }

// Fail makes the reader fail: what was read makes no sense to its user.
func (r *Reader) Fail() { r.failed, r.left = true, nil }

// Failed reports whether something did not fit.
func (r *Reader) Failed() bool { return r.failed }

// Len returns how many bytes are left.
func (r *Reader) Len() int { return len(r.left) }

// Done reports whether everything did fit and nothing is left.
func (r *Reader) Done() bool { return !r.failed && len(r.left) == 0 }

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.left)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.left = r.left[n:]
	return v
}

// Octet reads one byte.
func (r *Reader) Octet() byte {
	if b := r.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// Take reads n bytes.
func (r *Reader) Take(n int) []byte {
	if n > len(r.left) {
		r.Fail()
		return nil
	}
	v := r.left[:n:n]
	r.left = r.left[n:]
	return v
}

// Bytes reads a length and that many bytes.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint()
	if n > uint64(len(r.left)) {
		r.Fail()
		return nil
	}
	return r.Take(int(n))
}

// Rest reads all that is left.
func (r *Reader) Rest() []byte { return r.Take(len(r.left)) }

// Guard runs f, which opens or reads files through libraries that panic on damage, some
// by touching memory that a truncated file no longer backs, and makes an ErrCorrupt of
// it. The operator of a damaged disk should read what is damaged, not a stack.
func Guard(what string, f func() error) (err error) {
	before := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(before)
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("cluster: read %s: %w: %v", what, ErrCorrupt, r)
		}
	}()
	return f()
}
