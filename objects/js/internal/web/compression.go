package web

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"iter"
	"runtime"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// compressionAPI provides the host functions of CompressionStream and DecompressionStream.
type compressionAPI struct{ vm *engine.VM }

func (a compressionAPI) functions() map[string]engine.HostFunction {
	return map[string]engine.HostFunction{
		"compressor": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			var out bytes.Buffer
			w := compressor(arg(args, 0).Text(), &out)
			if w == nil {
				return engine.Undefined(), errFormat()
			}
			return a.vm.Function("compress", 1, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
				data, more := arg(args, 0).Data()
				if !more {
					_ = w.Close() // writing to a bytes.Buffer cannot fail
				} else {
					_, _ = w.Write(data)
				}
				defer out.Reset()
				return a.vm.Bytes(out.Bytes()), nil
			}), nil
		},
		"decompressor": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.decompressor(arg(args, 0).Text())
		},
	}
}

func errFormat() error {
	return engine.TypeError("The compression format must be either 'deflate', 'deflate-raw' or 'gzip'.")
}

func compressor(format string, out io.Writer) io.WriteCloser {
	switch format {
	case "gzip":
		return gzip.NewWriter(out)
	case "deflate":
		return zlib.NewWriter(out)
	case "deflate-raw":
		w, _ := flate.NewWriter(out, flate.DefaultCompression) // the level is valid
		return w
	}
	return nil
}

// inflater adapts Go's pull-based decompressors to a push-based stream. The decompressor runs in a
// coroutine that yields when it has output or needs input.
type inflater struct {
	next  func() ([]byte, bool) // returns the next output, or nil if more input is needed; false means the stream has ended
	stop  func()
	input *inflaterInput
}

type inflaterInput struct {
	data        []byte
	ended       bool
	waitForData func() bool // yields until more data arrives; false if the inflater was stopped
	err         error       // the decompressor's error
}

func (f *inflaterInput) Read(b []byte) (int, error) {
	for len(f.data) == 0 {
		if f.ended {
			return 0, io.ErrUnexpectedEOF
		}
		if !f.waitForData() {
			return 0, io.ErrClosedPipe
		}
	}
	n := copy(b, f.data)
	f.data = f.data[n:]
	return n, nil
}

// ReadByte implements io.ByteReader, which keeps the decompressors from reading ahead.
func (f *inflaterInput) ReadByte() (byte, error) {
	var b [1]byte
	_, err := f.Read(b[:])
	return b[0], err
}

func newInflater(format string) (*inflater, error) {
	open := map[string]func(io.Reader) (io.Reader, error){
		"gzip": func(r io.Reader) (io.Reader, error) {
			z, err := gzip.NewReader(r)
			if err == nil {
				z.Multistream(false) // data after the first member is an error
			}
			return z, err
		},
		"deflate":     func(r io.Reader) (io.Reader, error) { return zlib.NewReader(r) },
		"deflate-raw": func(r io.Reader) (io.Reader, error) { return flate.NewReader(r), nil },
	}[format]
	if open == nil {
		return nil, errFormat()
	}
	in := &inflaterInput{}
	next, stop := iter.Pull(func(yield func([]byte) bool) {
		in.waitForData = func() bool { return yield(nil) }
		decoder, err := open(in)
		buffer := make([]byte, chunkSize)
		for err == nil {
			var n int
			if n, err = decoder.Read(buffer); n > 0 && !yield(buffer[:n]) {
				return
			}
		}
		if !errors.Is(err, io.EOF) {
			in.err = err
		}
	})
	z := &inflater{next: next, stop: stop, input: in}
	// Stop the coroutine if the script abandons the stream. The coroutine does not reference z, so
	// it does not prevent z from being garbage collected.
	runtime.AddCleanup(z, func(stop func()) { stop() }, stop)
	return z, nil
}

// write decompresses data and returns the output. If ended is set, truncated input is an error.
func (z *inflater) write(data []byte, ended bool) ([]byte, error) {
	z.input.data, z.input.ended = data, ended
	var out bytes.Buffer
	for {
		piece, more := z.next()
		switch {
		case !more && z.input.err != nil:
			return nil, engine.TypeError("The compressed data was not valid: %s.", z.input.err)
		case !more && len(z.input.data) > 0:
			return nil, engine.TypeError("Trailing bytes after end of compressed data.")
		case !more || piece == nil:
			return out.Bytes(), nil
		case out.Len() > maxBufferedBytes:
			return nil, engine.RangeError("A chunk decompresses to more than %d bytes.", maxBufferedBytes)
		}
		out.Write(piece)
	}
}

func (a compressionAPI) decompressor(format string) (engine.Value, error) {
	z, err := newInflater(format)
	if err != nil {
		return engine.Undefined(), err
	}
	return a.vm.Function("decompress", 1, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
		data, more := arg(args, 0).Data()
		out, err := z.write(data, !more)
		if err != nil || !more {
			z.stop()
		}
		if err != nil {
			return engine.Undefined(), err
		}
		return a.vm.Bytes(out), nil
	}), nil
}
