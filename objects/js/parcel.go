package js

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// maxRPC bounds the arguments of a call by name, and its result, in bytes. A stream does not count.
const maxRPC = 32 << 20

// A parcel begins with its version and two lengths of four bytes, high byte first. Then come the structured value, the JSON of
// the enclosures if there are any, and the bytes of the stream if there is one.
const (
	parcelVersion = 2 // 1 was a structured value alone
	parcelHead    = 9
)

// parcel is the arguments or the result of a call by name.
type parcel struct {
	value      []byte
	enclosures []enclosure   // in the order of their placeholders in value
	stream     io.ReadCloser // the body of the enclosure that streams
}

// enclosure is a Request, Response, Headers or ReadableStream within a value.
type enclosure struct {
	Class      string              `json:"class"`
	Method     string              `json:"method,omitempty"`
	URL        string              `json:"url,omitempty"`
	Status     int                 `json:"status,omitempty"`
	StatusText string              `json:"statusText,omitempty"`
	Header     map[string][][]byte `json:"header,omitempty"` // values need not be UTF-8
	Encoded    bool                `json:"encoded,omitempty"`
	Body       []byte              `json:"body"`
	Streams    bool                `json:"streams,omitempty"`
}

// The classes of enclosures.
const (
	classRequest  = "Request"
	classResponse = "Response"
	classHeaders  = "Headers"
	classStream   = "ReadableStream"
)

func (p *parcel) streams() bool {
	return slices.ContainsFunc(p.enclosures, func(e enclosure) bool { return e.Streams })
}

// readParcel reads a parcel up to its stream.
func readParcel(r io.Reader) (*parcel, error) {
	var head [parcelHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("js: read the values of a call: %w", err)
	}
	if head[0] != parcelVersion {
		return nil, fmt.Errorf("js: read the values of a call: they have version %d, and this node reads %d: upgrade all nodes",
			head[0], parcelVersion)
	}
	value, enclosures := int64(binary.BigEndian.Uint32(head[1:])), int64(binary.BigEndian.Uint32(head[5:]))
	if value+enclosures > maxRPC {
		return nil, errTooLargeForRPC()
	}
	data := make([]byte, value+enclosures)
	_, err := io.ReadFull(r, data)
	p := &parcel{value: data[:value]}
	if err == nil && enclosures > 0 {
		err = json.Unmarshal(data[value:], &p.enclosures)
	}
	if err != nil {
		return nil, fmt.Errorf("js: read the values of a call: %w", err)
	}
	return p, nil
}

// marshal is the reverse of readParcel.
func (p *parcel) marshal() ([]byte, error) {
	var enclosures []byte
	if len(p.enclosures) > 0 {
		enclosures, _ = json.Marshal(p.enclosures) // none of its types can fail
	}
	size := len(p.value) + len(enclosures)
	if size > maxRPC {
		return nil, errTooLargeForRPC()
	}
	data := append(make([]byte, 0, parcelHead+size), parcelVersion)
	data = binary.BigEndian.AppendUint32(data, uint32(len(p.value)))
	data = binary.BigEndian.AppendUint32(data, uint32(len(enclosures)))
	return append(append(data, p.value...), enclosures...), nil
}

func errTooLargeForRPC() error {
	return engine.RangeError("Serialized RPC arguments or return values are limited to %dMiB. Send more as a ReadableStream.", maxRPC>>20)
}

// pack returns the parcel of a value, and the stream that is to follow it or nil. The bodies in the value are used from then on.
func (v *vm) pack(value engine.Value) (head []byte, stream io.ReadCloser, err error) {
	var p parcel
	var enclosed []engine.Value
	p.value, err = value.Encode(engine.Encoding{Limit: maxRPC, Opaque: func(object engine.Value, class string) bool {
		enclosed = append(enclosed, object.Dup())
		p.enclosures = append(p.enclosures, enclosure{Class: class})
		return class == classRequest || class == classResponse || class == classHeaders || class == classStream
	}})
	defer free(enclosed)
	if errors.Is(err, engine.ErrTooLarge) {
		err = errTooLargeForRPC()
	}
	for i := 0; err == nil && i < len(enclosed); i++ {
		if stream, err = p.enclosures[i].take(v.web, enclosed[i]); stream != nil && p.stream != nil {
			_ = stream.Close() // it is not sent
			err = unavailable("More than one stream in the arguments or the result of a call")
		}
		p.stream = cmp.Or(p.stream, stream)
	}
	if err == nil {
		head, err = p.marshal()
	}
	if err != nil && p.stream != nil {
		_ = p.stream.Close() // it is not sent
	}
	return head, p.stream, err
}

// take fills in the enclosure from an object of its class. It returns the body if that is a stream.
func (e *enclosure) take(api *web.API, object engine.Value) (stream io.ReadCloser, err error) {
	var header http.Header
	var body web.Body
	switch e.Class {
	case classRequest:
		r, err := api.ReadRequest(object, engine.Undefined())
		if err != nil {
			return nil, err
		}
		e.Method, e.URL = r.Method, r.URL
		header, body = r.Header, r.Body
	case classResponse:
		r, err := api.ReadResponse(object)
		if err != nil {
			return nil, err
		}
		if !r.Socket.IsUndefined() {
			r.Socket.Free()
			return nil, &engine.Error{Name: "DataCloneError", Message: "A response with a WebSocket can only be returned by fetch()."}
		}
		e.Status, e.StatusText = r.Status, r.StatusText
		e.Encoded = r.Encoded
		header, body = r.Header, r.Body
	case classHeaders:
		header, err = api.ReadHeaders(object)
	case classStream:
		body, err = api.ReadStream(object)
	}
	e.Header = convertHeader[[]byte](header)
	e.Body, e.Streams = body.Bytes, body.Stream != nil
	return body.Stream, err
}

// unpack returns the value of a parcel.
func (v *vm) unpack(p *parcel) (engine.Value, error) {
	enclosed := make([]engine.Value, len(p.enclosures))
	defer free(enclosed)
	for i, e := range p.enclosures {
		var err error
		if enclosed[i], err = e.open(v.web, p.stream); err != nil {
			return engine.Undefined(), err
		}
	}
	return v.js.Decode(p.value, enclosed...)
}

// open is the reverse of take.
func (e *enclosure) open(api *web.API, stream io.ReadCloser) (engine.Value, error) {
	header, body := convertHeader[string](e.Header), web.Body{Bytes: e.Body}
	if e.Streams {
		body = web.Body{Stream: stream}
	}
	switch e.Class {
	case classRequest:
		return api.NewRequest(&web.Request{Method: e.Method, URL: e.URL, Header: header, Body: body})
	case classResponse:
		return api.NewResponse(&web.Response{Status: e.Status, StatusText: e.StatusText, Header: header, Body: body, Encoded: e.Encoded})
	case classHeaders:
		return api.NewHeaders(header)
	case classStream:
		return api.NewStream(body)
	}
	return engine.Undefined(), fmt.Errorf("js: read the values of a call: this node does not know the class %q: upgrade it", e.Class)
}

func convertHeader[To, From string | []byte](header map[string][]From) map[string][]To {
	converted := make(map[string][]To, len(header))
	for name, values := range header {
		for _, value := range values {
			converted[name] = append(converted[name], To(value))
		}
	}
	return converted
}
