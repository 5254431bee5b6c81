package builtin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// MaxMessageBytes limits the body of a request or response.
const MaxMessageBytes = 32 << 20

// A Message is the body of a request or response: one line of JSON, followed by raw bytes.
type Message struct {
	JSON []byte
	Data []byte
}

// ParseMessage splits a body. The result aliases it.
func ParseMessage(body []byte) Message {
	text, data, _ := bytes.Cut(body, []byte("\n"))
	return Message{text, data}
}

// Bytes is the inverse of ParseMessage.
func (m Message) Bytes() []byte { return bytes.Join([][]byte{m.JSON, m.Data}, []byte("\n")) }

// NewRequest returns the request for an operation of a KV namespace or D1 database.
func NewRequest(ctx context.Context, host, operation string, m Message) (*http.Request, error) {
	body := m.Bytes()
	if len(body) > MaxMessageBytes {
		return nil, fmt.Errorf("the request has %d bytes, the limit is %d: split it", len(body), MaxMessageBytes)
	}
	return http.NewRequestWithContext(ctx, http.MethodPost, "http://"+host+"/"+operation, bytes.NewReader(body))
}

// An OperationError reports an operation that has failed without changing anything.
type OperationError struct {
	Status  int    `json:"status"`
	Message string `json:"error"`
	// Statement is the position of the SQL statement that failed, from 1, or 0.
	Statement int `json:"statement,omitempty"`
}

// Error implements error.
func (e *OperationError) Error() string { return e.Message }

func failure(status int, format string, args ...any) error {
	return &OperationError{Status: status, Message: fmt.Sprintf(format, args...)}
}

// An exchange is a request and its response.
type exchange struct {
	request  Message
	response Message
}

func (x *exchange) decode(into any) error {
	if err := json.Unmarshal(x.request.JSON, into); err != nil {
		return failure(http.StatusBadRequest, "Invalid request: %v", err)
	}
	return nil
}

// respond sets the response. It fails if the response could not be delivered, so that the caller
// can still roll back.
func (x *exchange) respond(result any, data []byte) error {
	text, err := json.Marshal(result)
	if err != nil {
		return err
	}
	if len(text)+1+len(data) > MaxMessageBytes {
		return errResultTooLarge()
	}
	x.response = Message{text, data}
	return nil
}

func errResultTooLarge() error {
	return failure(http.StatusRequestEntityTooLarge, "The result exceeds %d bytes. Request less at a time.", MaxMessageBytes)
}

// An operation runs in a transaction, which is rolled back if it returns an error.
type operation func(ctx context.Context, x *exchange) error

// maxErrorBytes limits an error message, because SQLite's messages can quote the statement.
const maxErrorBytes = 4 << 10

// serve runs the operation that the request's path names.
func serve(w http.ResponseWriter, r *http.Request, storage actor.Storage, operations map[string]operation) {
	x := new(exchange)
	run := operations[r.URL.Path]
	body, err := readBody(r)
	switch {
	case err != nil:
	case run == nil:
		err = failure(http.StatusNotFound, "The object's owner does not know the operation %q. Upgrade all nodes.", r.URL.Path)
	default:
		x.request = ParseMessage(body)
		err = storage.Transaction(r.Context(), func(ctx context.Context, _ actor.Transaction) error { return run(ctx, x) })
	}
	status := http.StatusOK
	if err != nil {
		failed, ok := errors.AsType[*OperationError](err)
		if !ok {
			failed = &OperationError{Status: http.StatusInternalServerError, Message: err.Error()}
		}
		failed.Message = failed.Message[:min(len(failed.Message), maxErrorBytes)]
		text, _ := json.Marshal(failed) // cannot fail
		status, x.response = failed.Status, Message{JSON: text}
	}
	body = x.response.Bytes()
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the response can no longer be delivered
}

// readBody reads a request with the input gate closed. Otherwise the caller's next request could
// overtake a large one.
func readBody(r *http.Request) ([]byte, error) {
	body, stream, err := host.BodyOf(r)
	if stream != nil {
		body, err = io.ReadAll(io.LimitReader(stream, MaxMessageBytes+1))
	}
	switch {
	case err != nil:
		return nil, failure(http.StatusServiceUnavailable, "The request did not arrive completely: %v", err)
	case len(body) > MaxMessageBytes:
		return nil, failure(http.StatusRequestEntityTooLarge, "The request exceeds %d bytes. Split it.", MaxMessageBytes)
	}
	return body, nil
}
