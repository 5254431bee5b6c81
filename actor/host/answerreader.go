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
type answerReader struct {
	// Fixed.
	ledger *membudget.Budget
	client netip.Addr
	w      http.ResponseWriter
	cut    func()

	account *membudget.Account // nil until the first large chunk
}

// newClientPipe returns the response pipe for a request from the network.
func newClientAnswer(l *membudget.Budget, w http.ResponseWriter, r *http.Request) *answer {
	a := newAnswer()
	a.reader = &answerReader{ledger: l, client: requestmeta.ClientIP(r.Context()), w: w, cut: a.cut}
	return a
}

func (r *answerReader) hold(n int) {
	if r == nil || n <= firstBodyBytes {
		return
	}
	if r.account == nil {
		r.account = r.ledger.Open(membudget.Responses, r.client, r.cut)
	}
	r.account.Add(int64(n))
}

func (r *answerReader) close() {
	if r != nil && r.account != nil {
		r.account.Close()
	}
}

// written releases the budget for n bytes that were sent to the client.
func (a *answer) written(n int) {
	if n <= firstBodyBytes {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reader.account.Add(-int64(n))
}

// evict drops the response to free memory. The client gets a 504, or loses its connection if the
// response has begun.
func (a *answer) cut() {
	a.mu.Lock()
	a.parts = nil
	if a.begun && !a.gone { // once the caller has left, the connection may serve another request
		_ = http.NewResponseController(a.reader.w).SetWriteDeadline(time.Now())
	}
	a.mu.Unlock()
	a.fail(errCutShort)
}
