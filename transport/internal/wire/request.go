package wire

import (
	"encoding/binary"
	"math"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// RequestVersion is the protocol version of the request link.
const RequestVersion = 1

// Message kinds of a request link. The kind is a message's first byte, and the Decode functions take
// the remaining bytes.
const (
	KindPing     = 32 // from the gateway; its body is RequestVersion
	KindPong     = 33 // from the owner; its body is the owner's public URL
	KindRequest  = 34 // from the gateway; opens a stream
	KindResponse = 35 // from the owner
	KindError    = 36 // from the owner, in place of KindResponse
	KindSegment  = 37 // the next part of a body
	KindWindow   = 38 // allows the peer to send more of its body
	KindCancel   = 39 // from the gateway; no body
	KindGoAway   = 40 // from the owner, when it shuts down; no body
)

// BodyState says what follows a Segment.
type BodyState byte

// The states of a body.
const (
	BodyOpen     BodyState = iota // more segments follow
	BodyComplete                  // the body has ended
	BodyFailed                    // the body has ended prematurely
)

// Segment is a part of a request or response body. A decoded Segment's Data aliases the message.
type Segment struct {
	State   BodyState
	Trailer http.Header // only with BodyComplete
	Data    []byte
}

// Request is a forwarded request. The stream ID holds the ID of its object.
type Request struct {
	Class, Name string
	Socket      actor.SocketID     // zero unless this is a WebSocket request
	Position    callorder.Position // zero unless an object or a Worker is the caller

	Method, Host, RemoteAddr string
	Path, RawPath, RawQuery  string // as in url.URL
	ForceQuery               bool
	Header                   http.Header
	Trailer                  http.Header // the announced names
	ContentLength            int64       // -1 if unknown

	Body Segment // the first segment
}

// Response is an object's response.
type Response struct {
	Status int
	Header http.Header
	Body   Segment // the first segment
}

// Error is an error of the owner's runtime. Objects cannot produce one.
type Error struct {
	Header http.Header    // as written by problem.SetHeader
	Hint   link.OwnerHint // may be zero
}

// AppendRequest encodes a KindRequest message.
func AppendRequest(dst []byte, r *Request) []byte {
	dst, start := beginHead(dst, KindRequest)
	for _, text := range [...]string{r.Class, r.Name, r.Method, r.Host, r.RemoteAddr, r.Path, r.RawPath, r.RawQuery} {
		dst = field.AppendText(dst, text)
	}
	dst = append(dst, boolByte(r.ForceQuery))
	dst = append(dst, r.Socket[:]...)
	p := r.Position
	for _, n := range [...]uint64{p.Start, p.Stub, p.Number, p.Base, uint64(p.Chain), uint64(r.ContentLength + 1)} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = appendHeader(appendHeader(dst, r.Header), r.Trailer)
	return appendSegment(endHead(dst, start), r.Body)
}

// DecodeRequest decodes a KindRequest message.
func DecodeRequest(body []byte) (r Request, err error) {
	d, rest := splitHead(body)
	for _, text := range [...]*string{&r.Class, &r.Name, &r.Method, &r.Host, &r.RemoteAddr, &r.Path, &r.RawPath, &r.RawQuery} {
		*text = d.text()
	}
	r.ForceQuery = d.Byte() == 1
	r.Socket = d.socket()
	r.Position = callorder.Position{Start: d.Uvarint(), Stub: d.Uvarint(), Number: d.Uvarint(), Base: d.Uvarint(), Chain: int64(d.Uvarint())}
	length := d.Uvarint()
	r.ContentLength = int64(length) - 1
	r.Header, r.Trailer = d.header(), d.header()
	ordered := r.Position != callorder.Position{}
	if d.end() != nil || length > math.MaxInt64 || ordered && (r.Position.Base == 0 || r.Position.Base > r.Position.Number) {
		return Request{}, ErrProtocol
	}
	r.Body, err = DecodeSegment(rest)
	return r, err
}

// AppendResponse encodes a KindResponse message, up to its first segment. AppendFirstSegment
// completes the message.
func AppendResponse(dst []byte, status int, header http.Header) []byte {
	dst, start := beginHead(dst, KindResponse)
	dst = binary.AppendUvarint(dst, uint64(status))
	return endHead(appendHeader(dst, header), start)
}

// AppendFirstSegment completes the message that AppendResponse began.
func AppendFirstSegment(response []byte, s Segment) []byte { return appendSegment(response, s) }

// DecodeResponse decodes a KindResponse message.
func DecodeResponse(body []byte) (r Response, err error) {
	d, rest := splitHead(body)
	r.Status, r.Header = d.code(), d.header()
	const maxStatus = 999 // net/http panics above this
	if d.end() != nil || r.Status > maxStatus || r.Status < http.StatusOK && r.Status != http.StatusSwitchingProtocols {
		return Response{}, ErrProtocol
	}
	r.Body, err = DecodeSegment(rest)
	return r, err
}

// AppendError encodes a KindError message.
func AppendError(dst []byte, e Error) []byte {
	dst = appendHeader(append(dst, KindError), e.Header)
	dst = binary.AppendUvarint(field.AppendText(dst, e.Hint.Node), e.Hint.Ownership)
	return binary.AppendUvarint(dst, uint64(e.Hint.Shard))
}

// DecodeError decodes a KindError message.
func DecodeError(body []byte) (e Error, err error) {
	d := newHeadDecoder(body)
	e.Header = d.header()
	e.Hint = link.OwnerHint{Node: d.text(), Ownership: d.Uvarint(), Shard: uint32(min(d.Uvarint(), math.MaxUint32))}
	return e, d.end()
}

// AppendSegment encodes a KindSegment message.
func AppendSegment(dst []byte, s Segment) []byte { return appendSegment(append(dst, KindSegment), s) }

func appendSegment(dst []byte, s Segment) []byte {
	if s.State != BodyComplete || len(s.Trailer) == 0 {
		return append(append(dst, byte(s.State)), s.Data...)
	}
	dst, start := beginHead(dst, stateTrailer)
	return append(endHead(appendHeader(dst, s.Trailer), start), s.Data...)
}

// stateTrailer encodes BodyComplete with a trailer.
const stateTrailer = byte(BodyFailed) + 1

// DecodeSegment decodes a KindSegment message.
func DecodeSegment(body []byte) (Segment, error) {
	switch {
	case len(body) == 0 || body[0] > stateTrailer:
		return Segment{}, ErrProtocol
	case body[0] < stateTrailer:
		return Segment{State: BodyState(body[0]), Data: body[1:]}, nil
	}
	d, data := splitHead(body[1:])
	return Segment{State: BodyComplete, Trailer: d.header(), Data: data}, d.end()
}

// AppendWindow encodes a KindWindow message.
func AppendWindow(dst []byte, bytes int) []byte {
	return binary.AppendUvarint(append(dst, KindWindow), uint64(bytes))
}

// DecodeWindow decodes a KindWindow message.
func DecodeWindow(body []byte) (bytes int, err error) {
	d := newDecoder(body)
	n := d.Uvarint()
	if n > math.MaxInt32 {
		return 0, ErrProtocol
	}
	return int(n), d.end()
}

// A head is the length-prefixed part of a message that precedes the body data.
const headLengthBytes = 4

func beginHead(dst []byte, kind byte) (_ []byte, start int) {
	dst = append(dst, kind, 0, 0, 0, 0)
	return dst, len(dst)
}

func endHead(dst []byte, start int) []byte {
	binary.BigEndian.PutUint32(dst[start-headLengthBytes:], uint32(len(dst)-start))
	return dst
}

func appendHeader(dst []byte, h http.Header) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(h)))
	for name, values := range h {
		dst = binary.AppendUvarint(field.AppendText(dst, name), uint64(len(values)))
		for _, value := range values {
			dst = field.AppendText(dst, value)
		}
	}
	return dst
}

// headDecoder is a decoder whose strings share one allocation.
type headDecoder struct {
	decoder

	all string // a copy of the input
}

func newHeadDecoder(head []byte) headDecoder { return headDecoder{newDecoder(head), string(head)} }

// splitHead returns a decoder for the head at the start of body, and the bytes after that head.
func splitHead(body []byte) (_ headDecoder, rest []byte) {
	if len(body) < headLengthBytes || uint64(binary.BigEndian.Uint32(body)) > uint64(len(body)-headLengthBytes) {
		var d headDecoder
		d.Fail()
		return d, nil
	}
	end := headLengthBytes + int(binary.BigEndian.Uint32(body))
	return newHeadDecoder(body[headLengthBytes:end]), body[end:]
}

func (d *headDecoder) text() string {
	n := len(d.Fixed(d.Count(1)))
	end := len(d.all) - d.Len()
	return d.all[end-n : end]
}

// header returns nil if there are no fields.
func (d *headDecoder) header() http.Header {
	n := d.Count(2)
	if n == 0 {
		return nil
	}
	h, values := make(http.Header, n), make([]string, 0, n)
	for range n {
		name, first := d.text(), len(values)
		for range d.Count(1) {
			values = append(values, d.text())
		}
		if h[name] = nil; len(values) > first {
			h[name] = values[first:len(values):len(values)]
		}
	}
	return h
}
