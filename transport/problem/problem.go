package problem

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// Problem is the client-visible form of an error.
type Problem struct {
	Status  int // HTTP status
	Code    string
	Message string
}

// Header holds the Code of an error response on the public listener. Objects cannot set it, so it
// tells a client that the response comes from the runtime and that its status has the meaning
// described at Of.
const Header = requestmeta.HeaderProblem

// Further response headers on the public listener, which objects cannot set either.
const (
	// HeaderSource is "object" if the request has reached an object directly and this is its response.
	// Without it and Header, the response comes from a Worker or a proxy.
	HeaderSource = "Holdfast-Source"
	// HeaderTime accompanies the code idempotency_key_time. It has the owner's time in Unix milliseconds.
	HeaderTime = "Holdfast-Time"
)

// internal is the code of errors that are not in the table.
const internal = "internal"

// Of returns the Problem for err. Statuses 503 and 507 guarantee that the request had no effect. So
// do idempotency key errors, although an earlier attempt may have had one. Status 504 means that the
// outcome is unknown. Other statuses do not indicate whether the request took effect.
func Of(err error) Problem {
	for _, part := range tables() {
		for _, r := range part() {
			if r.matches(err) {
				return Problem{r.status, r.code, r.message + messageSuffix(err)}
			}
		}
	}
	return Problem{http.StatusInternalServerError, internal, "Internal error. Search the node's log for this error ID."}
}

func (r *errorMapping) matches(err error) bool {
	if r.match != nil {
		return r.match(err)
	}
	return errors.Is(err, r.err)
}

// messageSuffix returns the details of an InvalidTokenError or an UnknownClassError.
func messageSuffix(err error) string {
	if invalid, ok := errors.AsType[*InvalidTokenError](err); ok {
		return " " + invalid.Reason + "."
	}
	unknown, ok := errors.AsType[*UnknownClassError](err)
	if !ok || len(unknown.Names) == 0 {
		return ""
	}
	return " Available classes: " + strings.Join(unknown.Names, ", ") + "."
}

// Codes returns the distinct codes that Of can return.
func Codes() []string {
	codes := []string{internal}
	for _, part := range tables() {
		for _, r := range part() {
			if !slices.Contains(codes, r.code) {
				codes = append(codes, r.code)
			}
		}
	}
	return codes
}

// Level returns the log level. Client errors are logged at debug level.
func (p Problem) Level() slog.Level {
	switch p.Status {
	case http.StatusInternalServerError, http.StatusInsufficientStorage:
		return slog.LevelError
	case http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return slog.LevelWarn
	}
	return slog.LevelDebug
}

// Response is the JSON body of every error response.
type Response struct {
	Error Detail `json:"error"`
}

// Detail describes the error in a Response.
type Detail struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	ID      string `json:"id"`                 // error_id in the node's log
	TraceID string `json:"trace_id,omitempty"` // empty unless the request belongs to a trace
}

// JSON returns the encoded body, with a trailing newline.
func (a Response) JSON() []byte {
	body, _ := json.Marshal(a) // cannot fail
	return append(body, '\n')
}

// NewID returns a random ID that links an error response to its log line.
func NewID() string {
	var id [8]byte
	rand.Read(id[:]) // never returns an error
	return hex.EncodeToString(id[:])
}
