package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

type appender interface{ Append(dst []byte) []byte }

func reencode[T appender](decode func([]byte) (T, error)) func([]byte) ([]byte, error) {
	return func(data []byte) ([]byte, error) {
		value, err := decode(data)
		if err != nil {
			return nil, err
		}
		return value.Append(nil), nil
	}
}

// Each sample decodes, and whatever decodes has only one encoding.
func FuzzDecodeCalls(f *testing.F) {
	failure, retry := Failure{Code: "no", Message: "No.", Unknown: true}, Retry{Attempts: 300, Waited: time.Hour, Error: "down"}
	call := &Call{
		DurableCall: actor.DurableCall{Method: "credit", Argument: json.RawMessage("5"), OnFailure: "refund", RetryFor: time.Minute},
		ID:          CallID{1 << 63, 300}, Time: 7, From: Target{Class: "A", ID: actor.ID{1}, Name: "a"}, To: Target{Class: "B", ID: actor.ID{2}},
		Alarm: "x", Identity: actor.Identity{Subject: "ann"}, Traceparent: "p", Tracestate: "s", Since: time.Second, Retry: retry,
		Progress: ProgressWritten, Failure: failure,
	}
	codecs := []struct {
		sample appender
		again  func([]byte) ([]byte, error)
	}{
		{call, reencode(DecodeCall)},
		{retry, reencode(DecodeRetry)},
		{Receipt{Class: "A", Number: 300, Progress: ProgressFailed, Failure: failure, Released: true}, reencode(DecodeReceipt)},
		{&Delivery{Op: DeliveryRun, Peer: actor.ID{1}, Time: 9, Calls: [][]byte{call.Append(nil)}}, reencode(DecodeDelivery)},
		{DeliveryReply{Time: 9, Done: 2, Failure: failure, Error: "e", Pending: true}, reencode(DecodeDeliveryReply)},
	}
	for _, c := range codecs {
		if _, err := c.again(c.sample.Append(nil)); err != nil {
			f.Errorf("%+v: %v", c.sample, err)
		}
		f.Add(c.sample.Append(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, c := range codecs {
			again, err := c.again(data)
			if err != nil && !errors.Is(err, ErrCorrupt) || err == nil && len(data) > 0 && !bytes.Equal(again, data) {
				t.Errorf("%T: %x is encoded again as %x, %v", c.sample, data, again, err)
			}
		}
	})
}
