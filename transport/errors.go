package transport

import (
	"errors"
	"log/slog"
	"math"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// writeError sends the error response for err, and logs the details under the same error ID, which
// it returns. The caller must not have written to w. If rejections is not nil, it rate-limits the
// logging of errors that clients can provoke.
func writeError(
	w http.ResponseWriter, r *http.Request, log *slog.Logger, rejections *connlimit.RejectionLog, err error,
) (p problem.Problem, id string) {
	p, id = problem.Of(err), problem.NewID()
	if fault, ok := errors.AsType[*actor.FaultError](err); ok {
		id = fault.ID
	}
	level := p.Level()
	if isLoadShedding(err) {
		level = slog.LevelDebug
	}
	line := []any{"error_id", id, "status", p.Status, "code", p.Code, "method", connlimit.Truncate(r.Method), "error", err}
	traceID := tracing.SpanOf(r.Context()).TraceID()
	if traceID != "" {
		line = append(line, tracing.LogKey, traceID)
	}
	if rejections != nil && level > slog.LevelDebug && p.Status != http.StatusInternalServerError {
		rejections.Record(r.RemoteAddr, line...)
		level = slog.LevelDebug
	}
	log.Log(r.Context(), level, "request rejected or failed", append(line, "remote", r.RemoteAddr)...)

	h := w.Header()
	clear(h) // drop any headers that the object has set
	h.Set("Content-Type", "application/json")
	h.Set(problem.Header, p.Code)
	setStatusHeaders(h, p.Status, err)
	w.WriteHeader(p.Status)
	response := problem.Response{Error: problem.Detail{Code: p.Code, Message: p.Message, ID: id, TraceID: traceID}}
	_, _ = w.Write(response.JSON()) // fails only if the client is gone
	return p, id
}

// setStatusHeaders sets the headers that HTTP requires with a status.
func setStatusHeaders(h http.Header, status int, err error) {
	switch status {
	case http.StatusUnauthorized:
		h.Set("WWW-Authenticate", bearerChallenge(err))
	case http.StatusServiceUnavailable:
		h.Set("Retry-After", strconv.FormatInt(retryAfter(err), 10))
	case http.StatusTooManyRequests:
		h.Set("Retry-After", retryAfterTooMany(err))
	case http.StatusMethodNotAllowed:
		switch {
		case errors.Is(err, problem.ErrMethod):
			h.Set("Allow", http.MethodPost)
		case errors.Is(err, problem.ErrReadOnly):
			h.Set("Allow", "GET, HEAD")
		default:
			h.Set("Allow", "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS")
			h.Set("Connection", "close") // the following bytes may be tunnel data
		}
	case http.StatusUpgradeRequired:
		h.Set("Upgrade", "websocket")
		h.Set("Connection", "Upgrade")
	case http.StatusRequestTimeout, http.StatusRequestEntityTooLarge:
		h.Set("Connection", "close") // the rest of the body is not worth reading
	}
	if wrong, ok := errors.AsType[*idempotency.TimeError](err); ok {
		h.Set(problem.HeaderTime, strconv.FormatInt(wrong.Now, 10))
	}
	if errors.Is(err, problem.ErrHandshake) || errors.Is(err, problem.ErrVersion) {
		h.Set("Sec-Websocket-Version", "13") // required by RFC 6455 4.4
	}
}

// bearerChallenge follows RFC 6750, section 3.
func bearerChallenge(err error) string {
	if errors.Is(err, problem.ErrUnauthenticated) {
		return "Bearer"
	}
	return `Bearer error="invalid_token"`
}

func retryAfter(err error) int64 {
	if q, ok := errors.AsType[*host.QuarantineError](err); ok {
		return max(1, int64(math.Ceil(q.Wait.Seconds())))
	}
	return 1
}

// retryAfterTooMany returns the Retry-After value for status 429. A client over its request quota
// can retry soon, and every rate limit grants at least one request per second. At the limit on
// idempotency keys the wait is longer, because keys expire slowly.
func retryAfterTooMany(err error) string {
	switch {
	case errors.Is(err, problem.ErrClientQuota), errors.Is(err, problem.ErrRateLimited), errors.Is(err, problem.ErrAuthFailures):
		return "1"
	case errors.Is(err, problem.ErrClientSockets):
		return "10"
	}
	return "60"
}

func isLoadShedding(err error) bool {
	return errors.Is(err, problem.ErrBusy) || errors.Is(err, problem.ErrClientQuota)
}
