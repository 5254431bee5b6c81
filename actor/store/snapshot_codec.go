package store

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/draft"
	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/placement"
)

// A snapshot stream is the magic, the version, the draft number, the shard's depth and frames. A frame
// is the payload length (4 bytes), a checksum (4 bytes) and the payload. The checksum is a running CRC-32C over
// all payloads so far, starting from the depth, which detects missing and reordered frames. A payload starts with its kind:
//
//	1  records in key order: length-prefixed key (without the prefix, and the position's without the shard) and value
//	2  trailer: record count, last applied log index
//
// Integers are unsigned varints in payloads and big endian elsewhere.
const (
	streamMagic   = "HFS"
	streamVersion = 1

	frameRecords byte = 1
	frameEnd     byte = 2

	frameHeaderBytes = 8
	streamFrameBytes = 64 << 10
	// maxStreamFrame must leave room for streamFrameBytes plus the largest record.
	maxStreamFrame = 64 << 20
)

// streamWriter writes a snapshot stream. Call end after the last record.
type streamWriter struct {
	out     io.Writer
	written int64
	crc     uint32
	frame   []byte // space for the header, then the payload so far
	records uint64
}

func newStreamWriter(out io.Writer, depth int) (*streamWriter, error) {
	w := &streamWriter{out: out, crc: uint32(depth)}
	w.begin(frameRecords)
	return w, w.write(append([]byte(streamMagic), streamVersion, draft.Number, byte(depth)))
}

func (w *streamWriter) begin(kind byte) {
	w.frame = append(append(w.frame[:0], make([]byte, frameHeaderBytes)...), kind)
}

func (w *streamWriter) write(data []byte) error {
	n, err := w.out.Write(data)
	w.written += int64(n)
	return err
}

// record adds a record. key excludes the shard prefix.
func (w *streamWriter) record(key, value []byte) error {
	w.frame = field.AppendBytes(field.AppendBytes(w.frame, key), value)
	w.records++
	if len(w.frame) < streamFrameBytes {
		return nil
	}
	if err := w.flush(); err != nil {
		return err
	}
	w.begin(frameRecords)
	if cap(w.frame) > 4*streamFrameBytes {
		w.frame = append([]byte(nil), w.frame...)
	}
	return nil
}

func (w *streamWriter) flush() error {
	payload := w.frame[frameHeaderBytes:]
	if len(payload) > maxStreamFrame {
		return fmt.Errorf("a record of %d bytes is too long for a stream", len(payload))
	}
	w.crc = crc32.Update(w.crc, castagnoli(), payload)
	binary.BigEndian.PutUint32(w.frame, uint32(len(payload)))
	binary.BigEndian.PutUint32(w.frame[4:], w.crc)
	return w.write(w.frame)
}

func (w *streamWriter) end(index uint64) error {
	if err := w.flush(); err != nil {
		return err
	}
	w.begin(frameEnd)
	w.frame = binary.AppendUvarint(w.frame, w.records)
	w.frame = binary.AppendUvarint(w.frame, index)
	return w.flush()
}

// streamReader reads and validates a snapshot stream. After an error, the caller must discard all
// records that it has read.
type streamReader struct {
	in      *bufio.Reader
	depth   int
	crc     uint32
	payload bytes.Buffer
	records uint64
	last    []byte // previous key
}

var errStream = fmt.Errorf("%w: invalid snapshot stream", record.ErrCorrupt)

func newStreamReader(in io.Reader) (*streamReader, error) {
	r := &streamReader{in: bufio.NewReader(in)}
	head := make([]byte, len(streamMagic)+3)
	if _, err := io.ReadFull(r.in, head); err != nil {
		return nil, wrapEOF(err)
	}
	if string(head[:len(streamMagic)]) != streamMagic {
		return nil, fmt.Errorf("%w: wrong magic", errStream)
	}
	if version := head[len(streamMagic)]; version != streamVersion {
		return nil, fmt.Errorf("%w: snapshot stream version %d, but this binary supports %d", ErrVersion, version, streamVersion)
	}
	if err := draft.Check(int(head[len(streamMagic)+1])); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrVersion, err)
	}
	if r.depth = int(head[len(streamMagic)+2]); r.depth > placement.MaxDepth {
		return nil, fmt.Errorf("%w: depth %d", errStream, r.depth)
	}
	r.crc = uint32(r.depth)
	return r, nil
}

// next reads one frame and passes its records to visit, which must not retain them. At the trailer
// it returns the log index and sets done.
func (r *streamReader) next(visit func(key, value []byte) error) (index uint64, done bool, err error) {
	payload, err := r.frame()
	if err != nil {
		return 0, false, err
	}
	switch payload[0] {
	case frameRecords:
		return 0, false, r.visit(payload[1:], visit)
	case frameEnd:
		index, err = r.end(payload[1:])
		return index, err == nil, err
	default:
		return 0, false, fmt.Errorf("%w: frame of kind %d", errStream, payload[0])
	}
}

func (r *streamReader) frame() ([]byte, error) {
	var head [frameHeaderBytes]byte
	if _, err := io.ReadFull(r.in, head[:]); err != nil {
		return nil, wrapEOF(err)
	}
	length := binary.BigEndian.Uint32(head[:])
	if length == 0 || length > maxStreamFrame {
		return nil, fmt.Errorf("%w: frame of %d bytes", errStream, length)
	}
	// Grow the buffer as data arrives instead of trusting the declared length.
	r.payload.Reset()
	if n, err := io.CopyN(&r.payload, r.in, int64(length)); err != nil {
		return nil, fmt.Errorf("after %d of %d bytes of a frame: %w", n, length, wrapEOF(err))
	}
	r.crc = crc32.Update(r.crc, castagnoli(), r.payload.Bytes())
	if binary.BigEndian.Uint32(head[4:]) != r.crc {
		return nil, fmt.Errorf("%w: checksum", errStream)
	}
	return r.payload.Bytes(), nil
}

func (r *streamReader) visit(rest []byte, visit func(key, value []byte) error) error {
	for in := field.NewReader(rest); in.Len() > 0; {
		key, value := in.Bytes(field.NoLimit), in.Bytes(field.NoLimit)
		if in.Failed() || len(key) == 0 {
			return fmt.Errorf("%w: record %d is malformed", errStream, r.records)
		}
		if bytes.Compare(key, r.last) <= 0 {
			return fmt.Errorf("%w: record %d is out of order", errStream, r.records)
		}
		r.last = append(r.last[:0], key...)
		r.records++
		if err := visit(key, value); err != nil {
			return err
		}
	}
	return nil
}

func (r *streamReader) end(payload []byte) (uint64, error) {
	in := field.NewReader(payload)
	records, index := in.Uvarint(), in.Uvarint()
	if !in.Done() || records != r.records || index == 0 {
		return 0, fmt.Errorf("%w: bad trailer after %d records", errStream, r.records)
	}
	if _, err := r.in.ReadByte(); !errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("%w: data after the trailer", errStream)
	}
	return index, nil
}

func wrapEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: truncated", errStream)
	}
	return err
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }
