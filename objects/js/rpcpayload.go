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

// maxRPC limits the encoded arguments or result of an RPC, in bytes. Streamed bodies do not count.
const maxRPC = 32 << 20

// An encoded payload starts with a version byte and two big-endian 32-bit lengths. They are
// followed by the structured-clone value, the web objects as JSON, and the bytes of the stream, if
// any.
const (
	payloadVersion     = 1
	payloadHeaderBytes = 9
)

// rpcPayload holds the arguments or the result of an RPC.
type rpcPayload struct {
	value      []byte
	webObjects []encodedWebObject // in the order of their placeholders in value
	stream     io.ReadCloser      // the streamed body, if any; at most one web object may have one
	callbacks  string             // the value of headerCallbacks
}

// encodedWebObject is a Request, Response, Headers, ReadableStream or target within an rpcPayload.
type encodedWebObject struct {
	Class      string              `json:"class"`
	Method     string              `json:"method,omitempty"`
	URL        string              `json:"url,omitempty"`
	Status     int                 `json:"status,omitempty"`
	StatusText string              `json:"statusText,omitempty"`
	Header     map[string][][]byte `json:"header,omitempty"` // values need not be UTF-8
	Encoded    bool                `json:"encoded,omitempty"`
	Body       []byte              `json:"body"`
	Streams    bool                `json:"streams,omitempty"`
	Target     *targetAddress      `json:"target,omitempty"` // nil for the target of a Worker
}

// Values of encodedWebObject.Class.
const (
	classRequest  = "Request"
	classResponse = "Response"
	classHeaders  = "Headers"
	classStream   = "ReadableStream"
	classTarget   = "RpcTarget" // also a function or an RPC stub
)

func (p *rpcPayload) streams() bool {
	return slices.ContainsFunc(p.webObjects, func(e encodedWebObject) bool { return e.Streams })
}

// readPayload reads a payload up to the start of its stream.
func readPayload(r io.Reader) (*rpcPayload, error) {
	var head [payloadHeaderBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("js: read RPC payload: %w", err)
	}
	if head[0] != payloadVersion {
		return nil, fmt.Errorf("js: read RPC payload: got version %d, want %d: upgrade all nodes",
			head[0], payloadVersion)
	}
	value, webObjects := int64(binary.BigEndian.Uint32(head[1:])), int64(binary.BigEndian.Uint32(head[5:]))
	if value+webObjects > maxRPC {
		return nil, errTooLargeForRPC()
	}
	data := make([]byte, value+webObjects)
	_, err := io.ReadFull(r, data)
	p := &rpcPayload{value: data[:value]}
	if err == nil && webObjects > 0 {
		err = json.Unmarshal(data[value:], &p.webObjects)
	}
	if err != nil {
		return nil, fmt.Errorf("js: read RPC payload: %w", err)
	}
	return p, nil
}

// marshal is the inverse of readPayload.
func (p *rpcPayload) marshal() ([]byte, error) {
	var webObjects []byte
	if len(p.webObjects) > 0 {
		webObjects, _ = json.Marshal(p.webObjects) // cannot fail
	}
	size := len(p.value) + len(webObjects)
	if size > maxRPC {
		return nil, errTooLargeForRPC()
	}
	data := append(make([]byte, 0, payloadHeaderBytes+size), payloadVersion)
	data = binary.BigEndian.AppendUint32(data, uint32(len(p.value)))
	data = binary.BigEndian.AppendUint32(data, uint32(len(webObjects)))
	return append(append(data, p.value...), webObjects...), nil
}

func errTooLargeForRPC() error {
	return engine.RangeError("Serialized RPC arguments or return values are limited to %dMiB. Send more as a ReadableStream.", maxRPC>>20)
}

// payloadRole says what a payload is for, which determines what happens to the targets in it.
type payloadRole int

const (
	asResult payloadRole = iota
	asArguments
	asObjectArguments // the callee is an object, so it can call the targets of a Worker
)

// packedPayload is an encoded rpcPayload.
type packedPayload struct {
	head   []byte
	stream io.ReadCloser // must be sent after head; may be nil
	// targets is an array of a Worker's targets, or of the tokens of an object's. It is undefined if
	// there are none. The receiver must free it.
	targets engine.Value
}

// discard frees a payload that will not be sent.
func (v *vm) discard(p packedPayload) {
	v.discardTargets(p.targets)
	if p.targets.Free(); p.stream != nil {
		_ = p.stream.Close()
	}
}

// pack encodes the result of a service's method, which cannot contain targets. If value contains a
// stream, the caller must send that stream after head.
func (v *vm) pack(value engine.Value) (head []byte, stream io.ReadCloser, err error) {
	p, err := v.packAs(value, asResult)
	return p.head, p.stream, err
}

// packAs encodes value as an RPC payload. The bodies of any requests and responses in value are
// consumed.
func (v *vm) packAs(value engine.Value, role payloadRole) (packed packedPayload, err error) {
	var p rpcPayload
	var objects, targets []engine.Value
	var entries []*encodedWebObject // of targets
	p.value, err = value.Encode(engine.EncodeOptions{Limit: maxRPC, Opaque: func(object engine.Value, class string) bool {
		if class == engine.ClassReference {
			class = classTarget
		}
		objects = append(objects, object.Dup())
		p.webObjects = append(p.webObjects, encodedWebObject{Class: class})
		return class == classRequest || class == classResponse || class == classHeaders || class == classStream || class == classTarget
	}})
	defer free(objects)
	if errors.Is(err, engine.ErrTooLarge) {
		err = errTooLargeForRPC()
	}
	for i := 0; err == nil && i < len(objects); i++ {
		if p.webObjects[i].Class == classTarget {
			entries, targets = append(entries, &p.webObjects[i]), append(targets, objects[i])
			continue
		}
		var stream io.ReadCloser
		if stream, err = p.webObjects[i].encode(v.web, objects[i]); stream != nil && packed.stream != nil {
			_ = stream.Close()
			err = &engine.Error{
				Name: "Error",
				Message: "More than one stream in the arguments or the result of a call is not available in Holdfast. " +
					"See docs/reference/compatibility.md.",
			}
		}
		packed.stream = cmp.Or(packed.stream, stream)
	}
	if err == nil && len(targets) > 0 {
		err = v.exportTargets(&packed, entries, targets, role)
	}
	if err == nil {
		packed.head, err = p.marshal()
	}
	if err == nil {
		return packed, nil
	}
	v.discard(packed)
	return packedPayload{}, err
}

// encode fills e from a JavaScript object of its class. It returns the body if that is a stream.
func (e *encodedWebObject) encode(api *web.API, object engine.Value) (stream io.ReadCloser, err error) {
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

// unpack decodes the arguments of an RPC. If they contain stubs, they get a method to dispose of them.
func (v *vm) unpack(p *rpcPayload) (engine.Value, error) { return v.unpackAs(p, asArguments) }

// unpackResult is unpack for a result. Any object gets the method, so that `using` accepts it.
func (v *vm) unpackResult(p *rpcPayload) (engine.Value, error) { return v.unpackAs(p, asResult) }

func (v *vm) unpackAs(p *rpcPayload, role payloadRole) (engine.Value, error) {
	objects := make([]engine.Value, len(p.webObjects))
	defer free(objects)
	stubs, err := v.importTargets(p, objects)
	for i, e := range p.webObjects {
		if err == nil && e.Class != classTarget {
			objects[i], err = e.decode(v.web, p.stream)
		}
	}
	if err != nil {
		return engine.Undefined(), err
	}
	value, err := v.js.Decode(p.value, objects...)
	if err == nil && (len(stubs) > 0 || role == asResult && value.IsObject()) {
		if _, err = v.targets.attach.Call(engine.Undefined(), append([]engine.Value{value}, stubs...)...); err != nil {
			value.Free()
			return engine.Undefined(), err
		}
	}
	return value, err
}

func (e *encodedWebObject) decode(api *web.API, stream io.ReadCloser) (engine.Value, error) {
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
	return engine.Undefined(), fmt.Errorf("js: read RPC payload: unknown class %q: upgrade this node", e.Class)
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
