package web

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxBufferedBytes limits the total size of the bodies that one VM is buffering at a time.
// chunkSize is the largest chunk of a stream that is passed to JavaScript.
const (
	maxBufferedBytes = 128 << 20
	chunkSize        = 64 << 10
)

// Body is the body of a request or response. The zero value means no body.
type Body struct {
	// Bytes, if not nil, is the complete body. JavaScript can read it without waiting.
	Bytes []byte
	// Stream is a streamed body. The API reads an incoming stream on its own goroutines. A stream
	// produced by JavaScript may be read and closed on any goroutine; reading it schedules the
	// turns that produce more data.
	Stream io.ReadCloser
}

// Operations of a body handle; keep in sync with prelude/body.js.
const (
	opText = iota
	opBytes
	opChunk
	opCancel
	opClone
)

func (a *API) bodyFunctions() map[string]engine.HostFunction {
	return map[string]engine.HostFunction{"pipe": a.newBody, "parseBody": a.parseBody}
}

// bodyHandle returns the JavaScript handle of a body, or undefined if there is no body.
func (a *API) bodyHandle(b Body) engine.Value {
	if b.Bytes == nil && b.Stream == nil {
		return engine.Undefined()
	}
	read := 0 // offset of the next chunk in Bytes
	return a.vm.Handle(&b, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
		op := arg(args, 0).Int()
		if b.Bytes == nil {
			return a.readStream(b.Stream, op)
		}
		switch op {
		case opText:
			return a.vm.String(bodyText(b.Bytes)), nil
		case opBytes:
			return a.vm.Bytes(b.Bytes), nil
		case opClone:
			return a.bodyHandle(b), nil
		case opChunk:
			chunk := b.Bytes[read:min(read+chunkSize, len(b.Bytes))]
			read += len(chunk)
			if len(chunk) > 0 {
				return a.vm.Bytes(chunk), nil
			}
		}
		return engine.Undefined(), nil
	})
}

func bodyText(b []byte) string { return decodeUTF8(bytes.TrimPrefix(b, []byte("\xEF\xBB\xBF"))) }

func (a *API) readStream(stream io.ReadCloser, op int64) (engine.Value, error) {
	abandon := func() { _ = stream.Close() } // the rest is discarded, so errors do not matter
	switch op {
	case opText, opBytes:
		return a.runAsync(func(ctx context.Context) (func() (engine.Value, error), error) {
			defer context.AfterFunc(ctx, abandon)()
			data, err := a.readAll(stream)
			if err != nil {
				return nil, err
			}
			return func() (engine.Value, error) {
				if op == opText {
					return a.vm.String(bodyText(data)), nil
				}
				return a.vm.Bytes(data), nil
			}, nil
		})
	case opChunk:
		return a.runAsync(func(ctx context.Context) (func() (engine.Value, error), error) {
			defer context.AfterFunc(ctx, abandon)()
			chunk, err := readChunk(stream)
			if err != nil {
				return nil, bodyReadError(err)
			}
			return func() (engine.Value, error) {
				if chunk == nil {
					return engine.Undefined(), nil
				}
				return a.vm.Bytes(chunk), nil
			}, nil
		})
	case opCancel:
		a.background.Go(abandon)
	}
	return engine.Undefined(), nil
}

// readAll reads a stream to its end and closes it.
func (a *API) readAll(stream io.ReadCloser) ([]byte, error) {
	defer stream.Close()
	var data bytes.Buffer
	defer func() { a.buffered.Add(-int64(data.Len())) }()
	for {
		n, err := data.ReadFrom(io.LimitReader(stream, chunkSize))
		switch all := a.buffered.Add(n); {
		case err != nil:
			return nil, bodyReadError(err)
		case n < chunkSize:
			return data.Bytes(), nil
		case all > maxBufferedBytes:
			return nil, engine.RangeError("The bodies being buffered exceed %d bytes in total. Read them as streams.", maxBufferedBytes)
		}
	}
}

// readChunk returns the next chunk. When no data is left, it closes the stream and returns nil.
func readChunk(stream io.ReadCloser) ([]byte, error) {
	buffer := make([]byte, chunkSize)
	for {
		n, err := stream.Read(buffer)
		if n > 0 {
			return bytes.Clone(buffer[:n]), nil
		}
		if errors.Is(err, io.EOF) {
			return nil, stream.Close()
		}
		if err != nil {
			return nil, errors.Join(err, stream.Close())
		}
	}
}

func bodyReadError(err error) error {
	if known, ok := errors.AsType[*engine.Error](err); ok {
		return known
	}
	return &engine.Error{Name: "Error", Message: "Network connection lost: " + err.Error()}
}

// bodyOf converts a string, an ArrayBuffer or a body handle to a Body.
func (a *API) bodyOf(source engine.Value) (Body, error) {
	switch source.Type() {
	case engine.TypeUndefined:
		return Body{}, nil
	case engine.TypeString:
		return Body{Bytes: []byte(source.Text())}, nil
	case engine.TypeFunction:
		body, ok := source.HandleData().(*Body)
		if !ok {
			return Body{}, engine.TypeError("The body is not readable.")
		}
		return *body, nil
	default:
	}
	data, _ := source.Data()
	if data == nil {
		data = []byte{}
	}
	return Body{Bytes: data}, nil
}

// NewStream returns a ReadableStream with the bytes of a body.
func (a *API) NewStream(b Body) (engine.Value, error) { return a.call("streamOf", a.bodyHandle(b)) }

// ReadStream locks a ReadableStream of bytes and returns it as a Body.
func (a *API) ReadStream(v engine.Value) (Body, error) {
	source, err := a.call("readStream", v.Dup())
	if err != nil {
		return Body{}, err
	}
	defer source.Free()
	return a.bodyOf(source)
}
