package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// MinTokenBytes is the minimum length of an admin token.
const MinTokenBytes = 16

// maxTokenBytes limits a token's length, so that the other request headers fit within headerBytes.
const maxTokenBytes = 4 << 10

// ParseToken returns the token in a file's content, without surrounding white space. Errors never
// include the content.
func ParseToken(content []byte) (string, error) {
	token := strings.TrimSpace(string(content))
	if len(token) < MinTokenBytes || len(token) > maxTokenBytes {
		return "", fmt.Errorf("transport: admin token of %d bytes, want %d to %d", len(token), MinTokenBytes, maxTokenBytes)
	}
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", errors.New("transport: admin token: want printable ASCII without spaces")
	}
	return token, nil
}

// authenticator restricts access to operations and profiles.
type authenticator struct {
	token      string
	origin     *http.CrossOriginProtection
	rejections *connlimit.RejectionLog
}

func newAuthenticator(token string, log *slog.Logger, count func()) *authenticator {
	g := &authenticator{
		token: token, origin: http.NewCrossOriginProtection(),
		rejections: connlimit.NewRejectionLog(log, slog.LevelInfo, "unauthenticated admin request rejected", count),
	}
	g.origin.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.reject(w, r, &Error{
			Status: http.StatusForbidden, Code: "origin_not_allowed",
			Message: "Cross-origin admin requests are not allowed. Use the holdfast command or curl.",
		})
	}))
	return g
}

// sameOrigin rejects state-changing cross-origin browser requests.
func (a *authenticator) sameOrigin(h http.Handler) http.Handler { return a.origin.Handler(h) }

func (a *authenticator) protect(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.authenticate(r); err != nil {
			if err.Status == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", `Bearer realm="holdfast"`)
			}
			a.reject(w, r, err)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		h.ServeHTTP(w, r)
	})
}

func (a *authenticator) reject(w http.ResponseWriter, r *http.Request, err *Error) {
	id := problem.NewID()
	a.rejections.Record(r.RemoteAddr, "error_id", id, "status", err.Status, "code", err.Code, "method", r.Method, "path", r.URL.Path)
	writeError(w, err, id)
}

func (a *authenticator) authenticate(r *http.Request) *Error {
	if a.token == "" {
		return a.authenticateLocal(r)
	}
	// Throttle guessing: after too many failures the token is not checked at all.
	if a.rejections.Throttled(r.RemoteAddr) {
		return &Error{
			Status: http.StatusTooManyRequests, Code: "too_many_failures",
			Message: "Too many failed requests from your IP address. Wait a few seconds, then send the token from the node's " +
				"--admin-token-file.",
		}
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	// Compare hashes rather than tokens, so that the timing does not reveal the token's length.
	want, got := sha256.Sum256([]byte(a.token)), sha256.Sum256([]byte(strings.TrimSpace(token)))
	if !strings.EqualFold(scheme, "Bearer") || subtle.ConstantTimeCompare(want[:], got[:]) != 1 {
		return &Error{
			Status: http.StatusUnauthorized, Code: "token_required",
			Message: "The admin token is missing or wrong. Pass --admin-token-file FILE to holdfast, or send the header " +
				"\"Authorization: Bearer TOKEN\".",
		}
	}
	return nil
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
