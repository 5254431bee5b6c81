package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
)

var (
	// ErrUnknownVersion means that data has an unsupported format, usually from a newer release.
	ErrUnknownVersion = errors.New("cluster: unknown format version")
	// ErrCorrupt means that data on disk is damaged.
	ErrCorrupt = errors.New("cluster: data on disk is damaged")
	// ErrDataLoss means that the files are intact but inconsistent with each other, so that
	// acknowledged writes are missing.
	ErrDataLoss = errors.New("cluster: acknowledged writes are missing")
)

// AppendBytes appends data with a length prefix, for Reader.Bytes.
func AppendBytes(dst, data []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(data)))
	return append(dst, data...)
}

// Reader decodes values from a buffer. Failure is sticky: after the first invalid read, all reads
// return zero values.
type Reader struct {
	left   []byte
	failed bool
}

// NewReader returns a Reader. The slices that the Reader returns share memory with the input.
func NewReader(data []byte) Reader { return Reader{left: data} }

// Fail marks the input as invalid.
func (r *Reader) Fail() { r.failed, r.left = true, nil }

// Failed reports whether the input was invalid.
func (r *Reader) Failed() bool { return r.failed }

// Len returns how many bytes are left.
func (r *Reader) Len() int { return len(r.left) }

// Done reports whether the input was valid and fully consumed.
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

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Next(1); b != nil {
		return b[0]
	}
	return 0
}

// Next reads n bytes.
func (r *Reader) Next(n int) []byte {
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
	return r.Next(int(n))
}

// Rest reads the remaining bytes.
func (r *Reader) Rest() []byte { return r.Next(len(r.left)) }

// RecoverCorrupt runs f and converts a panic into ErrCorrupt. Storage libraries panic on damaged
// files, and reading a truncated memory-mapped file causes a memory fault. The first argument
// describes the files for the error message.
func RecoverCorrupt(what string, f func() error) (err error) {
	before := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(before)
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("cluster: read %s: %w: %v", what, ErrCorrupt, r)
		}
	}()
	return f()
}
