package forward

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// singleWriteBytes is the largest request that is sent in one write. It matches the server's read
// buffer, so the write succeeds even if the handler ignores the body.
const singleWriteBytes = 4 << 10

var errInvalidRequest = fmt.Errorf("%w: transport: invalid method, URL or header", actor.ErrRejected)

// requestEncoder encodes a forwarded request as HTTP/1.1.
type requestEncoder struct {
	request *http.Request
	target  record.Target
	socket  actor.SocketID // zero unless this is a WebSocket request

	length         int64 // body length; negative if unknown
	expectContinue bool  // send the body only after 100 Continue
}

func newRequestEncoder(r *http.Request, target record.Target, socket actor.SocketID) requestEncoder {
	out := requestEncoder{request: r, target: target, socket: socket, length: r.ContentLength}
	if r.Body == nil || r.Body == http.NoBody {
		out.length = 0
	}
	out.expectContinue = out.length < 0 || out.length > replayBytes // such a body may be too large to buffer for a retry
	return out
}

// encode appends the request's headers to buf, followed by the body if the body is small. whole
// reports whether buf now holds the entire request.
func (out *requestEncoder) encode(buf []byte) (_ []byte, whole bool, err error) {
	if buf, err = out.appendHeaders(buf); err != nil {
		return buf, false, err
	}
	if out.length == 0 || out.length < 0 || int64(len(buf))+out.length > singleWriteBytes {
		return buf, out.length == 0, nil
	}
	head := len(buf)
	buf = append(buf, make([]byte, out.length)...)
	if _, err := io.ReadFull(out.request.Body, buf[head:]); err != nil {
		return buf, false, fmt.Errorf("%w: %w", actor.ErrBody, err)
	}
	return buf, true, nil
}

// appendHeaders appends the request line and the headers. The URL is relative to the object.
func (out *requestEncoder) appendHeaders(buf []byte) ([]byte, error) {
	r := out.request
	method, uri := r.Method, r.URL.RequestURI()
	method = cmp.Or(method, http.MethodGet)
	if !isToken(method) || !strings.HasPrefix(uri, "/") || !isWord(uri) || !isText(r.RemoteAddr) {
		return buf, errInvalidRequest
	}
	buf = append(append(append(buf, method...), ' '), uri...)
	buf = append(buf, " HTTP/1.1\r\n"...)
	buf = appendField(buf, "Host", hostField(r.Host))
	buf, err := out.appendClientFields(buf)
	if err != nil {
		return buf, err
	}
	buf = out.appendOwnFields(buf)
	buf = out.appendBodyFields(buf)
	return append(buf, "\r\n"...), nil
}

// appendClientFields appends the client's headers, except hop-by-hop and reserved ones.
func (out *requestEncoder) appendClientFields(buf []byte) ([]byte, error) {
	for key, values := range out.request.Header {
		if !isToken(key) || !allText(values) {
			return buf, errInvalidRequest
		}
		if requestmeta.IsReservedHeader(key) && key != requestmeta.HeaderRPC {
			continue
		}
		key = http.CanonicalHeaderKey(key)
		switch key {
		case "Host", "Connection", "Content-Length", "Transfer-Encoding", "Trailer":
			continue
		case "Upgrade":
			if out.socket != (actor.SocketID{}) {
				continue
			}
		case "Expect":
			if out.expectContinue {
				continue
			}
		}
		for _, value := range values {
			buf = appendField(buf, key, value)
		}
	}
	return buf, nil
}

func (out *requestEncoder) appendOwnFields(buf []byte) []byte {
	buf = appendField(buf, link.HeaderClass, out.target.Class)
	buf = appendField(buf, link.HeaderObject, out.target.ID.String())
	buf = appendField(buf, headerClient, out.request.RemoteAddr)
	if place, ok := callorder.PositionOf(out.request.Context()); ok {
		buf = appendField(buf, headerPlace, formatPlace(place))
	}
	if out.target.Name != "" {
		buf = appendField(buf, link.HeaderName, url.PathEscape(out.target.Name))
	}
	if out.socket != (actor.SocketID{}) {
		// The peer connection is not upgraded, because WebSocket messages use the socket link.
		buf = appendField(buf, headerSocket, out.socket.String())
		buf = appendField(buf, headerSwitch, out.request.Header.Get("Upgrade"))
	}
	return buf
}

func (out *requestEncoder) appendBodyFields(buf []byte) []byte {
	switch {
	case out.length > 0 || out.length == 0 && needsContentLength(out.request.Method):
		buf = append(buf, "Content-Length: "...)
		buf = append(strconv.AppendInt(buf, out.length, 10), "\r\n"...)
	case out.length < 0:
		buf = append(buf, "Transfer-Encoding: chunked\r\n"...)
		for key := range out.request.Trailer {
			if key = http.CanonicalHeaderKey(key); isToken(key) {
				buf = appendField(buf, "Trailer", key)
			}
		}
	}
	if out.expectContinue {
		buf = append(buf, "Expect: 100-continue\r\n"...)
	}
	return buf
}

func needsContentLength(method string) bool {
	return method == http.MethodPost || method == http.MethodPut || method == http.MethodPatch
}

func appendField(buf []byte, key, value string) []byte {
	buf = append(append(buf, key...), ": "...)
	return append(append(buf, value...), "\r\n"...)
}

// hostField returns a valid Host value. Objects may use any string as the host of their calls.
func hostField(host string) string {
	for i := range len(host) {
		switch c := host[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', strings.IndexByte("-.:[]_~", c) >= 0:
		default:
			return url.QueryEscape(host)
		}
	}
	return host
}

// isToken reports whether s is a valid method or header name. Objects construct their own requests,
// so this check prevents header injection.
func isToken(s string) bool {
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c >= 0x7f || strings.IndexByte(`"(),/:;<=>?@[\]{}`, c) >= 0 {
			return false
		}
	}
	return s != ""
}

func isWord(s string) bool { return isText(s) && !strings.ContainsAny(s, " \t") }

func allText(values []string) bool {
	return !slices.ContainsFunc(values, func(value string) bool { return !isText(value) })
}

// isText reports whether s is a valid header value.
func isText(s string) bool {
	for i := range len(s) {
		if c := s[i]; c < ' ' && c != '\t' || c == 0x7f {
			return false
		}
	}
	return true
}

// Headers of forwarded requests and their responses. The public listener strips them from clients'
// requests.
const (
	headerSocket = "Holdfast-Socket" // socket ID in hex; WebSocket requests only
	headerClient = "Holdfast-Client" // address of the client
	headerSwitch = "Holdfast-Switch" // replaces Upgrade in a request, and status 101 in a response
	headerPlace  = "Holdfast-Place"  // position in a stub's call order
	headerOwner  = "Holdfast-Owner"  // owner hint in a rejection
)

var errHeader = fmt.Errorf("%w: transport: malformed header from peer", actor.ErrRejected)

func formatPlace(p callorder.Position) string {
	return fmt.Sprintf("%d %d %d %d", p.Start, p.Stub, p.Number, p.Base)
}

func parsePlace(text string) (p callorder.Position, err error) {
	fields := strings.Split(text, " ")
	into := []*uint64{&p.Start, &p.Stub, &p.Number, &p.Base}
	if len(fields) != len(into) {
		return callorder.Position{}, errHeader
	}
	for i, field := range fields {
		if *into[i], err = strconv.ParseUint(field, 10, 64); err != nil {
			return callorder.Position{}, errHeader
		}
	}
	if p.Base == 0 || p.Base > p.Number {
		return callorder.Position{}, errHeader
	}
	return p, nil
}

func formatHint(h link.OwnerHint) string { return strconv.FormatUint(h.Ownership, 10) + " " + h.Node }

// parseHint ignores malformed hints, since hints are only an optimization.
func parseHint(text string) (link.OwnerHint, bool) {
	number, node, ok := strings.Cut(text, " ")
	ownership, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil || ownership == 0 || node == "" {
		return link.OwnerHint{}, false
	}
	return link.OwnerHint{Node: node, Ownership: ownership}, true
}
