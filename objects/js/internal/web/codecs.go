package web

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"io"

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
