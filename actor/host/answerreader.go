package host

import (
	"net/http"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// responseAccount charges the chunks queued for a client to the memory budget. Chunks of up to
// firstBodyBytes are exempt. It is guarded by responsePipe.mu.
type responseAccount struct {
	// Immutable.
	budget *membudget.Budget
	client netip.Addr
	w      http.ResponseWriter
	evict  func()

	account *membudget.Account // nil until the first large chunk
}

// newClientPipe returns the response pipe for a request from the network.
func newClientPipe(l *membudget.Budget, w http.ResponseWriter, r *http.Request) *responsePipe {
	a := newResponsePipe()
	a.account = &responseAccount{budget: l, client: requestmeta.ClientIP(r.Context()), w: w, evict: a.evict}
	return a
}

func (r *responseAccount) add(n int) {
	if r == nil || n <= firstBodyBytes {
		return
	}
	if r.account == nil {
		r.account = r.budget.Open(membudget.Responses, r.client, r.evict)
	}
	r.account.Add(int64(n))
}

func (r *responseAccount) close() {
	if r != nil && r.account != nil {
		r.account.Close()
	}
}

// written releases the budget for n bytes that were sent to the client.
func (rp *responsePipe) written(n int) {
	if n <= firstBodyBytes {
		return
	}
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.account.account.Add(-int64(n))
}

// evict drops the response to free memory. The client gets a 504, or loses its connection if the
// response has begun.
func (rp *responsePipe) evict() {
	rp.mu.Lock()
	rp.chunks = nil
	if rp.begun && !rp.gone { // once the caller has left, the connection may serve another request
		_ = http.NewResponseController(rp.account.w).SetWriteDeadline(time.Now())
	}
	rp.mu.Unlock()
	rp.fail(errResponseEvicted)
}
