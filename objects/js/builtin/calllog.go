package builtin

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

// CallLogClassName is the class of call logs. A call log lists the calls that a Worker has made for
// one idempotency key, as a sequence of write-once records.
const CallLogClassName = "js/call-log"

// MaxRecordCalls limits the calls in one record of a call log.
const MaxRecordCalls = 256

// A CallID identifies a call across the attempts of a request.
type CallID [16]byte

// A LoggedCall is an entry of a call log.
type LoggedCall struct {
	ID  CallID
	Key idempotency.CallKey // zero if the call has no derived key
}

// A record is a version byte followed by the fields of each call.
const (
	callRecordVersion = 1
	loggedCallBytes   = len(CallID{}) + len(idempotency.CallKey{})
)

// headerRecord carries a proposed record in base64. Unlike a body, a header is not part of the
// request's fingerprint, so an attempt that proposes another record gets the stored one.
const headerRecord = "Js-Call-Record"

// CallLogClass returns the class of call logs. Its objects have no storage: a record is the response
// that the host has stored under the idempotency key of its position.
func CallLogClass() actor.Class {
	return actor.Class{
		New:         func(context.Context, actor.State) (http.Handler, error) { return http.HandlerFunc(serveCallLog), nil },
		IdleTimeout: time.Second, // most objects serve a single request
	}
}

func serveCallLog(w http.ResponseWriter, r *http.Request) {
	record, err := base64.StdEncoding.DecodeString(r.Header.Get(headerRecord))
	if err != nil || len(record) == 0 {
		w.WriteHeader(http.StatusServiceUnavailable) // releases the key, so the position stays free
		return
	}
	_, _ = w.Write(record)
}

// CallLogName returns the name of the call log for a client's key.
func CallLogName(project, key string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(project+"\x00"+key)))
}

// NewCallLogRequest returns a request for the record at a position. If the position is free and calls
// is not empty, calls become that record. The request fails with actor.ErrKeyReused if the record
// belongs to a different request with the same key.
func NewCallLogRequest(ctx context.Context, key *idempotency.Key, position int, calls []LoggedCall) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://call-log.invalid/", http.NoBody)
	if err != nil {
		return nil, err
	}
	key.Derive(r, key.CallKey(strconv.Itoa(position)))
	if len(calls) > 0 {
		r.Header.Set(headerRecord, base64.StdEncoding.EncodeToString(encodeCallRecord(calls)))
	}
	return r, nil
}

// ReadCallLogResponse returns the calls of the record in a response, or none if the position is free.
// It closes the body.
func ReadCallLogResponse(response *http.Response) ([]LoggedCall, error) {
	defer response.Body.Close()
	record, err := io.ReadAll(io.LimitReader(response.Body, idempotency.MaxResponseBytes))
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusServiceUnavailable:
		return nil, nil
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("builtin: read a call log: status %d", response.StatusCode)
	}
	return decodeCallRecord(record)
}

func encodeCallRecord(calls []LoggedCall) []byte {
	record := []byte{callRecordVersion}
	for _, c := range calls {
		record = append(append(record, c.ID[:]...), c.Key[:]...)
	}
	return record
}

func decodeCallRecord(record []byte) (calls []LoggedCall, err error) {
	if len(record) < 1+loggedCallBytes || record[0] != callRecordVersion || len(record)%loggedCallBytes != 1 {
		return nil, fmt.Errorf("builtin: read a call log: a record of %d bytes has an unknown format: upgrade this node", len(record))
	}
	for entry := range slices.Chunk(record[1:], loggedCallBytes) {
		calls = append(calls, LoggedCall{CallID(entry), idempotency.CallKey(entry[len(CallID{}):])})
	}
	return calls, nil
}
