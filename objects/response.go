package objects

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// clientError is reported to the client, as a plain-text response or as an error message on its
// socket. A handler that returns one has changed nothing.
type clientError struct {
	status int
	text   string
}

// Error implements error.
func (r *clientError) Error() string { return "objects: rejected: " + r.text }

var (
	errNotFound = &clientError{http.StatusNotFound, "Not found"}
	errInvalid  = &clientError{http.StatusBadRequest, "Invalid request"}
	errFull     = &clientError{http.StatusInsufficientStorage, "Storage quota reached"}
)

// requestBodyError reports an unusable request body. It is sent in the format of the runtime's own errors.
type requestBodyError struct {
	status  int
	code    string
	message string
}

// Error implements error.
func (e *requestBodyError) Error() string { return "objects: request body: " + e.message }

// respond calls route and sends its result as JSON. If route fails, it sends the error instead.
func respond(w http.ResponseWriter, r *http.Request, route func(*http.Request) (any, error)) {
	value, err := route(r)
	if err != nil {
		respondError(w, err)
		return
	}
	writeResponse(w, http.StatusOK, "application/json", encode(value))
}

// respondError sends a clientError or requestBodyError. Any other error comes from the runtime and may
// have interrupted related writes, so respondError panics. The panic discards the event's writes,
// ends the activation, and gives the client an error ID that also appears in the log.
func respondError(w http.ResponseWriter, err error) {
	var rejection *clientError
	var body *requestBodyError
	switch {
	case errors.As(err, &rejection):
		writeResponse(w, rejection.status, "text/plain;charset=UTF-8", []byte(rejection.text))
	case errors.As(err, &body):
		var id [8]byte
		rand.Read(id[:])
		type detail struct {
			Code    string `json:"code"`
			Message string `json:"message"`
			ID      string `json:"id"`
		}
		writeResponse(w, body.status, "application/json", encode(struct {
			Error detail `json:"error"`
		}{detail{body.code, body.message, hex.EncodeToString(id[:])}}))
	default:
		panic(err)
	}
}

func writeResponse(w http.ResponseWriter, status int, contentType string, body []byte) {
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the client has disconnected
}

// encode marshals a value without HTML escaping, so client JSON is preserved. It panics if the
// value cannot be marshaled, which is a bug in the caller.
func encode(value any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(fmt.Errorf("objects: encode %T: %w", value, err))
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// limitAs replaces err with the given rejection if err reports an exceeded storage or socket limit.
// The storage quota has a rejection of its own.
func limitAs(err error, rejection *clientError) error {
	if errors.Is(err, actor.ErrObjectFull) || errors.Is(err, actor.ErrTooManyAlarms) {
		return errFull
	}
	for _, limit := range []error{
		actor.ErrKey, actor.ErrValueTooLarge, actor.ErrBatchTooLarge, actor.ErrAttachmentTooLarge, actor.ErrFrameTooLarge,
	} {
		if errors.Is(err, limit) {
			return rejection
		}
	}
	return err
}
