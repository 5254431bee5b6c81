package transport

import (
	"net/http"
	"sync/atomic"

	"golang.org/x/time/rate"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Lines per second of the denial log. Each rate allows a burst of twice as many.
const (
	denialsPerClient = 5
	denialsPerNode   = 25
)

// denialLog limits the log lines that explain responses with status 403.
type denialLog struct {
	clients    connlimit.RateLimiter
	node       *rate.Limiter
	suppressed atomic.Int64 // since the last line
}

func newDenialLog() *denialLog {
	return &denialLog{node: rate.NewLimiter(denialsPerNode, 2*denialsPerNode)}
}

// logDenial explains a response with status 403 under its error ID. The client is not told which rule
// came closest, because that would reveal the rules.
func (c *clientRequest) logDenial(r *http.Request, p problem.Problem, id string) {
	l := c.server.denials
	if !l.clients.AllowRequest(c.limitedClient(r), connlimit.Rates{Requests: denialsPerClient}) || !l.node.Allow() {
		l.suppressed.Add(1)
		return
	}
	line := []any{"error_id", id, "code", p.Code, "remote", r.RemoteAddr}
	add := func(key, value string) {
		if value != "" {
			line = append(line, key, connlimit.Truncate(value))
		}
	}
	add("subject", c.identity().Subject)
	add("worker", c.resource.Worker)
	add("class", c.resource.Class)
	add("name", c.resource.Name)
	add("method", c.resource.Method)
	add("path", c.resource.Path)
	add("origin", r.Header.Get("Origin"))
	if c.grant != nil {
		e := c.grant.Explain()
		if e.Allowed {
			e.Reason += ", but the object or its class refuses it"
		}
		line = append(line, "rule", e.Rule, "reason", e.Reason)
	}
	if n := l.suppressed.Swap(0); n > 0 {
		line = append(line, "suppressed", n)
	}
	c.server.cfg.Tracer.Logger(c.server.log).InfoContext(r.Context(), "request denied", line...)
}
