package wire

import (
	"net/http"
	"reflect"
	"testing"

	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// requestMessages returns a sample of every kind of message that has a decoder.
func requestMessages() []any {
	header := http.Header{"X": {"a", "b\r\nc"}, "Empty": nil, "Y": {""}}
	last := Segment{State: BodyComplete, Trailer: http.Header{"T": {"t"}}, Data: []byte("data")}
	return []any{
		Request{
			Class: "C", Name: "ä/b", Socket: record.NewSocketID(7, 9), Position: callorder.Position{Start: 1, Stub: 2, Number: 4, Base: 3},
			Method: "PUT", Host: "h", RemoteAddr: "192.0.2.1:5", Path: "/a/b", RawPath: "/a%2Fb", RawQuery: "q", ForceQuery: true,
			Header: header, Trailer: http.Header{"T": nil}, ContentLength: -1, Body: last,
		},
		Response{Status: http.StatusTeapot, Header: header, Body: Segment{Data: []byte("data")}},
		Error{Header: header, Hint: link.OwnerHint{Node: "n", Ownership: 9}},
		last,
		Segment{State: BodyFailed, Data: []byte{}},
		1 << 18,
	}
}

func encodeRequestMessage(v any) []byte {
	switch v := v.(type) {
	case Request:
		return AppendRequest(nil, &v)
	case Response:
		return AppendFirstSegment(AppendResponse(nil, v.Status, v.Header), v.Body)
	case Error:
		return AppendError(nil, v)
	case Segment:
		return AppendSegment(nil, v)
	default:
		return AppendWindow(nil, v.(int))
	}
}

func decodeRequestMessage(kind byte, body []byte) (any, error) {
	switch kind {
	case KindRequest:
		return DecodeRequest(body)
	case KindResponse:
		return DecodeResponse(body)
	case KindError:
		return DecodeError(body)
	case KindSegment:
		return DecodeSegment(body)
	default:
		return DecodeWindow(body)
	}
}

func checkRoundTrip(t *testing.T, want any) {
	t.Helper()
	message := encodeRequestMessage(want)
	if got, err := decodeRequestMessage(message[0], message[1:]); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v, want %+v", got, err, want)
	}
}

func TestRequestMessagesRoundTrip(t *testing.T) {
	for _, want := range requestMessages() {
		checkRoundTrip(t, want)
	}
}

func TestInvalidRequestMessages(t *testing.T) {
	for _, v := range []any{
		Request{Position: callorder.Position{Number: 1, Base: 2}},
		Request{Position: callorder.Position{Number: 1}},
		Request{ContentLength: -2},
		Response{Status: http.StatusContinue},
		Response{Status: 1000},
		-1,
	} {
		message := encodeRequestMessage(v)
		if _, err := decodeRequestMessage(message[0], message[1:]); err == nil {
			t.Errorf("%+v is accepted", v)
		}
	}
}

func FuzzRequestMessages(f *testing.F) {
	for _, v := range requestMessages() {
		message := encodeRequestMessage(v)
		f.Add(message[0], message[1:])
	}
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		if v, err := decodeRequestMessage(kind, body); err == nil {
			checkRoundTrip(t, v)
		}
	})
}
