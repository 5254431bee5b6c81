package devserver

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// KillHandler lets the demo pages kill a node, with POST /kill?node=NAME. It sends the response's header
// after the kill, restarts the node after Downtime, and ends the body when the node is ready: with "ok",
// or else with the error. It responds with 409 unless all nodes are ready, so that a quorum remains.
//
// It must be served on a loopback address. It accepts only requests to that address, which defeats DNS
// rebinding, and only from the nodes' own pages, which defeats cross-site request forgery.
type KillHandler struct {
	Cluster  *Cluster
	Host     string   // the listener's IP address and port
	Origins  []string // of the nodes
	Downtime time.Duration
	// Lifetime ends before the cluster is closed. A restart must outlast the request of a page that is closed.
	Lifetime context.Context //nolint:containedctx // see above

	busy atomic.Bool
}

// ServeHTTP implements http.Handler.
func (h *KillHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	origin := r.Header.Get("Origin")
	if r.Host != h.Host || !slices.Contains(h.Origins, origin) {
		http.Error(w, "only the demo pages of this cluster may kill its nodes", http.StatusForbidden)
		return
	}
	w.Header().Set("Access-Control-Allow-Origin", origin)
	c, name := h.Cluster, r.URL.Query().Get("node")
	victim := slices.IndexFunc(c.members, func(m localnode.Member) bool { return m.Name == name })
	if r.Method != http.MethodPost || r.URL.Path != "/kill" || victim < 0 {
		http.Error(w, "want POST /kill?node=NAME, with the name of a node", http.StatusNotFound)
		return
	}
	if !h.busy.CompareAndSwap(false, true) {
		http.Error(w, "another node is still restarting", http.StatusConflict)
		return
	}
	defer h.busy.Store(false)
	for i, m := range c.members {
		if !c.process(i).Running() || c.probe(r.Context(), i) != nil {
			http.Error(w, m.Name+" is down or not ready, and the cluster needs a quorum", http.StatusConflict)
			return
		}
	}
	if err := c.take(victim).Kill(); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	printf(c.out, "a demo page has killed %s; it restarts in %v\n", name, h.Downtime)
	// Browsers hold back a response while they guess its type.
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_ = http.NewResponseController(w).Flush() // the node restarts even if the page is gone
	retry.Sleep(h.Lifetime, h.Downtime)
	result := "ok"
	if err := c.restart(h.Lifetime, victim); err != nil {
		result = fmt.Sprint(err)
	}
	_, _ = io.WriteString(w, result)
}
