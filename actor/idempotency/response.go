package idempotency

import (
	"encoding/binary"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// Response is the HTTP response stored under an idempotency key.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// responseVersion is the first byte of an encoded response. It is followed by the status, the
// header count, the headers sorted by name (name, value count, values), and the body.
const responseVersion = 1

const minFieldBytes = 2

// Append appends the encoded response to dst.
func (r *Response) Append(dst []byte) []byte {
	dst = append(dst, responseVersion)
	dst = binary.AppendUvarint(dst, uint64(r.Status))
	dst = binary.AppendUvarint(dst, uint64(len(r.Header)))
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		dst = field.AppendText(dst, name)
		dst = record.AppendTexts(dst, r.Header[name])
	}
	return append(dst, r.Body...)
}

// DecodeResponse is the inverse of Append. The body aliases data. For record.ResponseOmitted, the
// error is actor.ErrResponseNotStored.
func DecodeResponse(data []byte) (*Response, error) {
	if string(data) == record.ResponseOmitted {
		return nil, actor.ErrResponseNotStored
	}
	r := field.NewReader(data)
	if r.Byte() != responseVersion {
		r.Fail()
	}
	status := r.Uvarint()
	if status < 200 || status > 999 {
		r.Fail()
	}
	resp := &Response{Status: int(status), Header: make(http.Header)}
	last := ""
	for i := range r.Count(minFieldBytes) {
		name := r.Text(record.MaxTextBytes)
		if i > 0 && name <= last {
			r.Fail()
		}
		last = name
		resp.Header[name] = record.ReadTexts(&r)
	}
	resp.Body = r.Rest(record.MaxBlobBytes)
	if !r.Done() {
		return nil, fmt.Errorf("%w: stored response %x", record.ErrCorrupt, data[:min(len(data), 64)])
	}
	return resp, nil
}

// ReplayHeader returns a copy of the headers with Idempotency-Replayed set.
func (r *Response) ReplayHeader() http.Header {
	header := r.Header.Clone()
	header.Set(headerReplayed, "true")
	return header
}
