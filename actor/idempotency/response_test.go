package idempotency

import (
	"bytes"
	"errors"
	"net/http"
	"reflect"
	"testing"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// Existing state stores contain this encoding, so it must never change.
func TestResponseFormatIsStable(t *testing.T) {
	response := Response{Status: 201, Header: http.Header{"B": {"2", ""}, "A": nil}, Body: []byte("body")}
	const head, body = "\x01\xc9\x01\x02\x01A\x00\x01B\x02\x012\x00", "body"
	if got := string(response.Append(nil)); got != head+body {
		t.Errorf("append = %q, want %q", got, head+body)
	}
	again, err := DecodeResponse([]byte(head + body))
	if err != nil || !reflect.DeepEqual(*again, response) {
		t.Errorf("the response round-trips as %+v, %v, want %+v", again, err, response)
	}
	bad := []string{"\x00" + head[1:], "\x02" + head[1:]}
	for n := range head { // the body has no length prefix
		bad = append(bad, head[:n])
	}
	for _, data := range bad {
		if got, err := DecodeResponse([]byte(data)); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%q is read as %+v, %v, want ErrCorrupt", data, got, err)
		}
	}
}

func FuzzDecodeResponse(f *testing.F) {
	f.Add([]byte("\x01\xc9\x01\x02\x01A\x00\x01B\x02\x012\x00body"))
	f.Fuzz(func(t *testing.T, data []byte) {
		response, err := DecodeResponse(data)
		if err != nil {
			if !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("DecodeResponse: %v, want ErrCorrupt", err)
			}
			return
		}
		if again := response.Append(nil); !bytes.Equal(again, data) {
			t.Errorf("two encodings, %x and %x", data, again)
		}
	})
}
