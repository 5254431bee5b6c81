package admin

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Stages of a request in the audit log.
const (
	stageDenied   = "denied"   // the operator lacks a role, and nothing was done
	stageStarted  = "started"  // written before the operation runs
	stageFinished = "finished" // the response is complete
	stageAborted  = "aborted"  // the response was cut off
)

// auditRecord is one line of the audit log. It never holds a token or a body.
type auditRecord struct {
	Time     time.Time `json:"time"`
	ID       string    `json:"audit_id"` // the same for all records of a request
	Stage    string    `json:"stage"`
	Node     string    `json:"node"`
	Operator string    `json:"operator"`
	Role     string    `json:"role"` // the role that the endpoint requires
	Remote   string    `json:"remote"`
	Method   string    `json:"method"`
	Path     string    `json:"path"`
	Query    string    `json:"query,omitempty"`
	Status   int       `json:"status,omitempty"`
}

// auditLog records who changed the cluster or accessed its data.
type auditLog struct {
	node   func() string
	failed func()
	log    *slog.Logger

	mu  sync.Mutex // keeps concurrent records from being interleaved
	out io.Writer

	denials sync.Map // operator's name to *rate.Limiter
}

func (a *auditLog) newRecord(r *http.Request, who operator, required Role) *auditRecord {
	return &auditRecord{
		ID: problem.NewID(), Node: a.node(), Operator: who.name, Role: required.String(),
		Remote: r.RemoteAddr, Method: r.Method, Path: r.URL.EscapedPath(), Query: r.URL.RawQuery,
	}
}

// write appends the record, and reports whether that succeeded.
func (a *auditLog) write(record *auditRecord, stage string) bool {
	record.Time, record.Stage = time.Now().UTC(), stage
	line, _ := json.Marshal(record) // cannot fail
	a.mu.Lock()
	_, err := a.out.Write(append(line, '\n'))
	a.mu.Unlock()
	if err != nil {
		a.failed()
		a.log.Error("cannot write the audit log", "error", err, "record", string(line))
	}
	return err == nil
}

// Limits on the denied requests of one operator.
const (
	denialsPerSecond = 1
	denialBurst      = 50
)

// writeDenial records a denied request, or reports false if its operator has too many. Denials are
// limited in size and rate, because a full disk would block the requests of all operators.
func (a *auditLog) writeDenial(record *auditRecord) bool {
	limiter, _ := a.denials.LoadOrStore(record.Operator, rate.NewLimiter(denialsPerSecond, denialBurst))
	if !limiter.(*rate.Limiter).Allow() { //nolint:errcheck // the map holds nothing else
		return false
	}
	record.Status, record.Path, record.Query = http.StatusForbidden, connlimit.Truncate(record.Path), connlimit.Truncate(record.Query)
	a.write(record, stageDenied)
	return true
}

// serve runs h only after the request has been recorded, so that neither a crash nor a full disk
// can hide an action.
func (a *auditLog) serve(w http.ResponseWriter, r *http.Request, record *auditRecord, h http.Handler) {
	if !a.write(record, stageStarted) {
		writeError(w, &Error{
			Status: http.StatusServiceUnavailable, Code: "audit_failed",
			Message: "The node cannot write its audit log, so nothing was done. See the node's log, or use another node.",
		}, record.ID)
		return
	}
	stage := stageAborted // unless h returns without a panic
	defer func() { a.write(record, stage) }()
	response := &auditedResponse{ResponseWriter: w, record: record}
	h.ServeHTTP(response, r)
	response.setStatus(http.StatusOK)
	stage = stageFinished
}

// auditedResponse copies the status of a response to its audit record.
type auditedResponse struct {
	http.ResponseWriter

	record *auditRecord
}

func (w *auditedResponse) setStatus(status int) {
	if w.record.Status == 0 && status >= http.StatusOK {
		w.record.Status = status
	}
}

// WriteHeader implements http.ResponseWriter.
func (w *auditedResponse) WriteHeader(status int) {
	w.setStatus(status)
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *auditedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
