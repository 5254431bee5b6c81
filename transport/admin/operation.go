package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Prefix is the path under which all operations are served. Its version changes only with an
// incompatible change of the API.
const Prefix = "/api/v1"

// Operation is an admin endpoint. Fields other than Role and Do serve only the OpenAPI document.
type Operation struct {
	// Role is the role that a token needs, or several roles that it needs together. It is required.
	Role Role
	Do   OperationFunc

	Summary  string
	Query    []Parameter
	Consumes string // media type of the request's body; empty if there is none
	Produces string // media type of the response; empty means JSON
	Response any    // a value of the response's type, or of each element of a stream; may be nil
}

// Parameter describes a query parameter.
type Parameter struct {
	Name        string
	Description string
	Required    bool
}

// JSON returns an operation that responds with the result of do. The OpenAPI document takes the
// schema of the response from T.
func JSON[T any](role Role, summary string, do func(*http.Request) (T, error), query ...Parameter) Operation {
	var response T
	return Operation{Role: role, Summary: summary, Query: query, Response: response, Do: func(r *http.Request) (any, error) { return do(r) }}
}

// prefixed inserts Prefix into an [http.ServeMux] pattern.
func prefixed(pattern string) string { return strings.Replace(pattern, "/", Prefix+"/", 1) }

// OperationFunc handles an admin request. Its result is sent as JSON, unless it is a [StreamingResult].
type OperationFunc func(r *http.Request) (any, error)

// Error is an error response. Its Message should tell the operator what to do.
type Error struct {
	Status  int // HTTP status
	Code    string
	Message string
	Err     error // for the log; may be nil
}

func (e *Error) Error() string {
	if e.Err != nil {
		return e.Err.Error()
	}
	return e.Message
}

func (e *Error) Unwrap() error { return e.Err }

// Handler serves an operation. It logs all requests except GET and HEAD.
func Handler(do OperationFunc, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			log.Info("admin request", "method", r.Method, "path", connlimit.Truncate(r.URL.Path),
				"query", connlimit.Truncate(r.URL.RawQuery), "remote", r.RemoteAddr)
		}
		response, err := do(r)
		if err != nil {
			fail(w, r, log, err)
			return
		}
		if stream, ok := response.(StreamingResult); ok {
			stream.serve(w, r, log)
			return
		}
		body, err := json.MarshalIndent(response, "", "  ")
		if err != nil {
			fail(w, r, log, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(body, '\n')) // fails only if the client is gone
	})
}

// fail sends an error response and logs err under the same error ID. The caller must not have
// written to w.
func fail(w http.ResponseWriter, r *http.Request, log *slog.Logger, err error) {
	id := problem.NewID()
	adminErr, ok := errors.AsType[*Error](err)
	level := slog.LevelInfo
	if !ok {
		adminErr = &Error{
			Status: http.StatusInternalServerError, Code: "internal",
			Message: "Internal error. Search the node's log for this error ID.",
		}
		level = slog.LevelError
	}
	log.Log(r.Context(), level, "admin request failed", "error_id", id, "status", adminErr.Status, "code", adminErr.Code,
		"method", r.Method, "path", connlimit.Truncate(r.URL.Path), "remote", r.RemoteAddr, "error", err)
	writeError(w, adminErr, id)
}

func writeError(w http.ResponseWriter, adminErr *Error, id string) {
	response := problem.Response{Error: problem.Detail{Code: adminErr.Code, Message: adminErr.Message, ID: id}}
	body, _ := json.MarshalIndent(response, "", "  ") // cannot fail
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	if adminErr.Status == http.StatusServiceUnavailable || adminErr.Status == http.StatusTooManyRequests {
		h.Set("Retry-After", "1")
	}
	w.WriteHeader(adminErr.Status)
	_, _ = w.Write(append(body, '\n')) // fails only if the client is gone
}

// jsonNotFound replaces the mux's plain-text 404 and 405 responses with JSON errors.
func jsonNotFound(mux *http.ServeMux, auth *authenticator) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		miss, pattern := mux.Handler(r)
		if pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		recorder := &responseRecorder{header: w.Header()}
		miss.ServeHTTP(recorder, r)
		err := &Error{
			Status: http.StatusNotFound, Code: "not_found",
			Message: "No such admin endpoint; see " + Prefix + "/openapi.json. Objects are served on the public listener.",
		}
		if recorder.status == http.StatusMethodNotAllowed {
			err = &Error{
				Status: recorder.status, Code: "method_not_allowed",
				Message: "This path supports " + w.Header().Get("Allow") + " only.",
			}
		}
		reject(w, r, auth.rejections, err)
	})
}

// responseRecorder keeps a response in memory.
type responseRecorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (m *responseRecorder) Header() http.Header         { return m.header }
func (m *responseRecorder) Write(p []byte) (int, error) { return m.body.Write(p) }
func (m *responseRecorder) WriteHeader(status int)      { m.status = status }

// streamTimeout limits the duration of each read and write of a StreamingResult.
const streamTimeout = 20 * time.Second

// StreamingResult is a result that reads the request and writes the response itself. It has no
// overall deadline. If it fails after the response has begun, the connection is aborted.
type StreamingResult func(w http.ResponseWriter, r *http.Request) error

func (s StreamingResult) serve(w http.ResponseWriter, r *http.Request, log *slog.Logger) {
	t := &deadlineReadWriter{ResponseWriter: w, ReadCloser: r.Body, conn: http.NewResponseController(w)}
	r = r.WithContext(r.Context()) // copy the request, because net/http inspects the original's Body
	r.Body = t
	_ = t.conn.SetWriteDeadline(time.Time{}) // a failure shows up in the next write
	defer t.allowWrite()                     // gives net/http time for its final flush
	switch err := s(t, r); {
	case err != nil && t.started:
		log.Warn("admin response aborted", "path", r.URL.Path, "remote", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler)
	case err != nil:
		fail(t, r, log, err)
	}
}

// deadlineReadWriter renews the connection's deadline before each read and write.
type deadlineReadWriter struct {
	http.ResponseWriter
	io.ReadCloser

	conn    *http.ResponseController
	started bool // the response has begun
	eof     bool // the body has ended; setting another read deadline could cancel the request
}

// Read implements io.Reader.
func (t *deadlineReadWriter) Read(p []byte) (int, error) {
	if t.eof || t.ReadCloser == http.NoBody {
		return 0, io.EOF
	}
	_ = t.conn.SetReadDeadline(time.Now().Add(streamTimeout))
	n, err := t.ReadCloser.Read(p)
	t.eof = err == io.EOF
	return n, err
}

// WriteHeader implements http.ResponseWriter.
func (t *deadlineReadWriter) WriteHeader(status int) {
	t.started = true
	t.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (t *deadlineReadWriter) Write(p []byte) (int, error) {
	t.started = true
	t.allowWrite()
	return t.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController flush the response.
func (t *deadlineReadWriter) Unwrap() http.ResponseWriter { return t.ResponseWriter }

func (t *deadlineReadWriter) allowWrite() { _ = t.conn.SetWriteDeadline(time.Now().Add(streamTimeout)) }
