package loadgen

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
)

const (
	directHeader = "Holdfast-Direct"
	ownerHeader  = "Holdfast-Owner-Url"

	maxResponseBytes = 64 << 10
)

var errMalformed = errors.New("malformed or oversized response")

// response refers to the buffer from which it was parsed.
type response struct {
	status int
	owner  []byte // value of ownerHeader
	body   []byte // still chunked, if it was sent in chunks
	last   bool   // the server closes the connection
}

// String returns the status and, for an error from Holdfast, its code.
func (r response) String() string {
	var body struct{ Error struct{ Code string } }
	if json.Unmarshal(r.body, &body) != nil || body.Error.Code == "" {
		return "status " + strconv.Itoa(r.status)
	}
	return strconv.Itoa(r.status) + " " + body.Error.Code
}

// parseResponse parses data, which holds one response or a prefix of it. It expects header names in
// the canonical form that net/http writes.
func parseResponse(data []byte) (r response, complete bool, err error) {
	if len(data) > maxResponseBytes {
		return response{}, false, errMalformed
	}
	head, body, ok := bytes.Cut(data, []byte("\r\n\r\n"))
	if !ok {
		return response{}, false, nil
	}
	line, head, _ := bytes.Cut(head, []byte("\r\n"))
	code, ok := bytes.CutPrefix(line, []byte("HTTP/1.1 "))
	if !ok || len(code) < 3 {
		return response{}, false, errMalformed
	}
	if r.status, err = strconv.Atoi(string(code[:3])); err != nil {
		return response{}, false, errMalformed
	}
	length, chunked := 0, false
	for len(head) > 0 {
		line, head, _ = bytes.Cut(head, []byte("\r\n"))
		name, value, _ := bytes.Cut(line, []byte(": "))
		switch string(name) {
		case "Content-Length":
			if length, err = strconv.Atoi(string(value)); err != nil {
				return response{}, false, errMalformed
			}
		case "Transfer-Encoding":
			chunked = true
		case "Connection":
			r.last = string(value) == "close"
		case ownerHeader:
			r.owner = value
		}
	}
	r.body = body
	switch {
	case chunked:
		return r, bytes.HasSuffix(data, []byte("\r\n0\r\n\r\n")), nil
	case len(body) > length:
		return response{}, false, errMalformed
	}
	return r, len(body) == length, nil
}
