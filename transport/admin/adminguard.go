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

// MinTokenBytes is the length below which a token is too easy to guess.
const MinTokenBytes = 16

// maxTokenBytes is more than fits into a header beside others.
const maxTokenBytes = 4 << 10

// ParseToken makes a token of the content of a file. White space around it
// does not count. The error does not tell what the file holds.
func ParseToken(content []byte) (string, error) {
	token := strings.TrimSpace(string(content))
	if len(token) < MinTokenBytes || len(token) > maxTokenBytes {
		return "", fmt.Errorf("transport: admin token of %d bytes, want %d to %d", len(token), MinTokenBytes, maxTokenBytes)
	}
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", errors.New("transport: admin token: want printable ASCII without spaces, as a header can carry it")
	}
	return token, nil
}

// tokenGuard keeps everybody but the operator from operations.
type tokenGuard struct {
	token   string
	origin  *http.CrossOriginProtection
	refused *connlimit.Refusals
}

func newTokenGuard(token string, log *slog.Logger, count func()) *tokenGuard {
	g := &tokenGuard{
		token: token, origin: http.NewCrossOriginProtection(),
		refused: connlimit.NewRefusals(log, slog.LevelInfo, "a stranger's request to the operators' address was refused", count),
	}
	g.origin.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.turnAway(w, r, &Error{
			Status: http.StatusForbidden, Code: "origin_not_allowed",
			Message: "Pages of other origins may not change anything here. Use the command line, or curl.",
		})
	}))
	return g
}

// sameOrigin refuses changes that a browser makes for a page of somebody else.
func (g *tokenGuard) sameOrigin(h http.Handler) http.Handler { return g.origin.Handler(h) }

// protect serves operators only.
func (g *tokenGuard) protect(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := g.admit(r); err != nil {
			if err.Status == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", `Bearer realm="holdfast"`)
			}
			g.turnAway(w, r, err)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		h.ServeHTTP(w, r)
	})
}

// turnAway refuses a request of somebody who has proved nothing. There may be very
// many of them, so not each has its line in the log.
func (g *tokenGuard) turnAway(w http.ResponseWriter, r *http.Request, err *Error) {
	id := problem.NewID()
	g.refused.Note(r.RemoteAddr, "error_id", id, "status", err.Status, "code", err.Code, "method", r.Method, "path", r.URL.Path)
	answerRefusal(w, err, id)
}

func (g *tokenGuard) admit(r *http.Request) *Error {
	if g.token == "" {
		return g.admitLocal(r)
	}
	// A client that guesses is slowed down: the token is not even looked at.
	if g.refused.Often(r.RemoteAddr) {
		return &Error{
			Status: http.StatusTooManyRequests, Code: "too_many_refusals",
			Message: "Too many requests from your address were refused. Wait some seconds, and give the token of this node's " +
				"--admin-token-file.",
		}
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	// Of equal lengths, so that the comparison does not tell that of the token.
	want, got := sha256.Sum256([]byte(g.token)), sha256.Sum256([]byte(strings.TrimSpace(token)))
	if !strings.EqualFold(scheme, "Bearer") || subtle.ConstantTimeCompare(want[:], got[:]) != 1 {
		return &Error{
			Status: http.StatusUnauthorized, Code: "token_wanted",
			Message: "This needs the token of this node's --admin-token-file: use holdfast --admin-token-file FILE, or send it as " +
				"\"Authorization: Bearer TOKEN\".",
		}
	}
	return nil
}

// admitLocal lets in who is on this machine. The host must be this machine, too:
// otherwise a page whose name was made to mean 127.0.0.1 would be of the same origin.
func (g *tokenGuard) admitLocal(r *http.Request) *Error {
	address := connlimit.ListenerOf(r.Context())
	tcp, ok := address.(*net.TCPAddr)
	if !ok {
		return nil // a network of this process
	}
	if !tcp.IP.IsLoopback() {
		return &Error{
			Status: http.StatusForbidden, Code: "token_not_set",
			Message: "Other machines can reach this port and no token guards it: start the node with --admin-token-file, or with " +
				"--admin on 127.0.0.1.",
		}
	}
	if !connlimit.IsLocalHost(r.Host) {
		return &Error{
			Status: http.StatusForbidden, Code: "host_not_allowed",
			Message: "Without a token this is served under the names 127.0.0.1 and localhost only: use one of them, or start the " +
				"node with --admin-token-file.",
		}
	}
	return nil
}
