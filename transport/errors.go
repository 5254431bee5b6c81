package transport

import (
	"errors"
	"log/slog"
	"math"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// writeError answers with what the error's problem says and logs the error, which the
// client does not see, under the same ID. Nothing may have been written before. A client
// can cause very many of those that are not about its object's code: refused has them in
// few lines; nil: each has its line.
func writeError(w http.ResponseWriter, r *http.Request, log *slog.Logger, refused *connlimit.Refusals, err error) problem.Problem {
	p := problem.Of(err)
	id := problem.NewID()
	if fault, ok := errors.AsType[*actor.FaultError](err); ok {
		id = fault.ID
	}
	level := p.Level()
	if shed(err) {
		level = slog.LevelDebug
	}
	line := []any{"error_id", id, "status", p.Status, "code", p.Code, "method", r.Method, "error", err}
	if refused != nil && level > slog.LevelDebug && p.Status != http.StatusInternalServerError {
		refused.Note(r.RemoteAddr, line...)
		level = slog.LevelDebug
	}
	log.Log(r.Context(), level, "request refused or failed", append(line, "remote", r.RemoteAddr)...)

	h := w.Header()
	clear(h) // what the object has set is not part of this answer
	h.Set("Content-Type", "application/json")
	explain(h, p.Status, err)
	w.WriteHeader(p.Status)
	answer := problem.Answer{Error: problem.Detail{Code: p.Code, Message: p.Message, ID: id}}
	_, _ = w.Write(answer.JSON()) // a client that has gone learns nothing more
	return p
}

// explain sets the fields that HTTP asks for with a status.
func explain(h http.Header, status int, err error) {
	switch status {
	case http.StatusServiceUnavailable:
		h.Set("Retry-After", strconv.FormatInt(retryAfter(err), 10))
	case http.StatusTooManyRequests:
		h.Set("Retry-After", tooManyRetry(err))
	case http.StatusMethodNotAllowed:
		switch {
		case errors.Is(err, problem.ErrMethod):
			h.Set("Allow", http.MethodPost)
		case errors.Is(err, problem.ErrReadOnly):
			h.Set("Allow", "GET, HEAD")
		default:
			h.Set("Allow", "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS")
			h.Set("Connection", "close") // what follows may be meant for the other end of a tunnel
		}
	case http.StatusUpgradeRequired:
		h.Set("Upgrade", "websocket")
		h.Set("Connection", "Upgrade")
	case http.StatusRequestTimeout, http.StatusRequestEntityTooLarge:
		h.Set("Connection", "close") // the rest of the body is not worth reading
	}
	if errors.Is(err, problem.ErrHandshake) || errors.Is(err, problem.ErrVersion) {
		h.Set("Sec-Websocket-Version", "13") // RFC 6455 4.4: tell the version that is spoken here
	}
}

// retryAfter returns the seconds after which a refused call may be tried again.
func retryAfter(err error) int64 {
	if q, ok := errors.AsType[*actor.QuarantineError](err); ok {
		return max(1, int64(math.Ceil(q.Wait.Seconds())))
	}
	return 1
}

// tooManyRetry returns what Retry-After says to one who has too much of something.
// Answers that are kept expire slowly, requests under way do not.
func tooManyRetry(err error) string {
	if errors.Is(err, problem.ErrGreedy) {
		return "1"
	}
	return "60"
}

// shed reports whether err is a refusal at the door, of which there may be many.
func shed(err error) bool {
	return errors.Is(err, problem.ErrBusy) || errors.Is(err, problem.ErrGreedy)
}
