package admin

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

// authenticator restricts access to operations and profiles.
type authenticator struct {
	token      string
	tokens     *reload.Files[Tokens] // may be nil
	audit      *auditLog
	log        *slog.Logger
	origin     *http.CrossOriginProtection
	rejections *connlimit.RejectionLog // of clients without a valid token
	limited    *connlimit.RejectionLog // of operators
	failures   connlimit.FailureLimiter
	requests   requestLimiter
}

func newAuthenticator(cfg *Config, log *slog.Logger) *authenticator {
	g := &authenticator{
		token: cfg.Token, tokens: cfg.Tokens, log: log, origin: http.NewCrossOriginProtection(),
		audit:      &auditLog{out: cfg.Audit, node: cfg.Node, failed: cfg.AuditFailed, log: log},
		rejections: connlimit.NewRejectionLog(log, slog.LevelInfo, "unauthenticated admin request rejected", cfg.Rejected),
		limited:    connlimit.NewRejectionLog(log, slog.LevelInfo, "admin request exceeds a limit", nil),
	}
	g.origin.SetDenyHandler(http.HandlerFunc(g.rejectCrossOrigin))
	return g
}

func (a *authenticator) rejectCrossOrigin(w http.ResponseWriter, r *http.Request) {
	reject(w, r, a.rejections, &Error{
		Status: http.StatusForbidden, Code: "origin_not_allowed",
		Message: "Cross-origin admin requests are not allowed. Use the holdfast command or curl.",
	})
}

// sameOrigin rejects state-changing cross-origin browser requests.
func (a *authenticator) sameOrigin(h http.Handler) http.Handler { return a.origin.Handler(h) }

// protect serves h to operators that have the required role. Requests that need more than RoleRead
// are audited.
func (a *authenticator) protect(required Role, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Even a GET can start a profile or occupy a log stream.
		if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
			a.rejectCrossOrigin(w, r)
			return
		}
		who, err := a.authenticate(r)
		if err != nil {
			if err.Status == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", `Bearer realm="holdfast"`)
			}
			reject(w, r, a.rejections, err)
			return
		}
		if !who.has(required) {
			a.deny(w, r, who, required)
			return
		}
		release, ok := a.requests.acquire(r.Context(), who.name)
		if !ok {
			reject(w, r, a.limited, &Error{
				Status: http.StatusServiceUnavailable, Code: "overloaded",
				Message: fmt.Sprintf("The token of %s has %d requests in flight. Nothing was done; try again.", who.name, maxRequests),
			})
			return
		}
		defer release()
		w.Header().Set("Cache-Control", "no-store")
		r = r.WithContext(context.WithValue(r.Context(), operatorKey{}, who))
		if required == RoleRead {
			h.ServeHTTP(w, r)
			return
		}
		a.audit.serve(w, r, a.audit.newRecord(r, who, required), h)
	})
}

func (a *authenticator) deny(w http.ResponseWriter, r *http.Request, who operator, required Role) {
	record := a.audit.newRecord(r, who, required)
	if !a.audit.writeDenial(record) {
		reject(w, r, a.limited, &Error{
			Status: http.StatusTooManyRequests, Code: "too_many_failures",
			Message: fmt.Sprintf("The token of %s has made too many requests for which it lacks the role.", who.name),
		})
		return
	}
	a.log.Info("admin request denied", "error_id", record.ID, "operator", who.name, "method", r.Method, "path", record.Path)
	writeError(w, &Error{
		Status: http.StatusForbidden, Code: "role_required",
		Message: fmt.Sprintf("This request needs the role %s, but the token of %s has the role %s.", required, who.name, who.role),
	}, record.ID)
}

func reject(w http.ResponseWriter, r *http.Request, log *connlimit.RejectionLog, err *Error) {
	id := problem.NewID()
	log.Record(r.RemoteAddr, "error_id", id, "status", err.Status, "code", err.Code, "method", r.Method, "path", r.URL.Path)
	writeError(w, err, id)
}

func (a *authenticator) authenticate(r *http.Request) (operator, *Error) {
	if a.token == "" && a.tokens == nil {
		return operator{name: localName, role: allRoles}, a.authenticateLocal(r)
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if token = strings.TrimSpace(token); token == "" || !strings.EqualFold(scheme, "Bearer") {
		return operator{}, tokenRequired()
	}
	address := connlimit.ParseAddress(r.RemoteAddr)
	if a.failures.Exceeded(address) {
		if !retry.Sleep(r.Context(), guessDelay) {
			return operator{}, tokenRequired()
		}
	}
	who, ok := a.lookup(token)
	if !ok {
		a.failures.Record(address, connlimit.DefaultFailureRate)
		return operator{}, tokenRequired()
	}
	return who, nil
}

// guessDelay is how long a token waits to be checked if its address sends many wrong ones. With
// maxPerAddress, it limits the rate of guesses. A rejection would also lock out the operators who share
// the address, as all users of a sidecar or tunnel do.
const guessDelay = time.Second

func tokenRequired() *Error {
	return &Error{
		Status: http.StatusUnauthorized, Code: "token_required",
		Message: "The admin token is missing or wrong. Pass --admin-token-file FILE to holdfast, or send the header " +
			"\"Authorization: Bearer TOKEN\".",
	}
}

func (a *authenticator) lookup(token string) (who operator, ok bool) {
	if len(token) < MinTokenBytes {
		return operator{}, false
	}
	// Compare hashes rather than tokens, so that the timing does not reveal the token's length.
	want, got := sha256.Sum256([]byte(a.token)), sha256.Sum256([]byte(token))
	if subtle.ConstantTimeCompare(want[:], got[:]) == 1 {
		return operator{name: adminName, role: allRoles}, true
	}
	if a.tokens != nil {
		who, ok = a.tokens.Get().byHash[got]
	}
	return who, ok
}

// authenticateLocal is used when no token is configured. It accepts a request only if the listener
// is on loopback and, to prevent DNS rebinding, the Host header names the local machine.
func (a *authenticator) authenticateLocal(r *http.Request) *Error {
	address := connlimit.ListenerOf(r.Context())
	tcp, ok := address.(*net.TCPAddr)
	if !ok {
		return nil // an in-process network
	}
	if !tcp.IP.IsLoopback() {
		return &Error{
			Status: http.StatusForbidden, Code: "token_not_set",
			Message: "The admin listener is reachable from other machines and has no token. Start the node with --admin-token-file, or with " +
				"--admin on 127.0.0.1.",
		}
	}
	if !connlimit.IsLocalHost(r.Host) {
		return &Error{
			Status: http.StatusForbidden, Code: "host_not_allowed",
			Message: "Without a token, the admin listener accepts only the hosts 127.0.0.1 and localhost. Use one of them, or start the " +
				"node with --admin-token-file.",
		}
	}
	return nil
}
