package host

import (
	"net/http"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// answerReader is the client who takes an answer, with what waits for it. Short
// pieces are part of what every call costs; the others are in the ledger until the
// client has them. Its methods are called with answer.mu held.
type answerReader struct {
	// Fixed.
	ledger *membudget.Budget
	client netip.Addr
	w      http.ResponseWriter
	cut    func()

	account *membudget.Account // nil: nothing long has come yet
}

// newClientAnswer returns the answer to a call that came over a network.
func newClientAnswer(l *membudget.Budget, w http.ResponseWriter, r *http.Request) *answer {
	a := newAnswer()
	a.reader = &answerReader{ledger: l, client: requestmeta.ClientIP(r.Context()), w: w, cut: a.cut}
	return a
}

// hold counts a piece that is to be written.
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

// written notes that the client has a piece.
func (a *answer) written(n int) {
	if n <= firstBodyBytes {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reader.account.Add(-int64(n))
}

// cut ends an answer, because what the node holds for its client is needed. A client
// that has a part of it sees its connection end, another one a 504.
func (a *answer) cut() {
	a.mu.Lock()
	a.parts = nil
	if a.begun && !a.gone { // else the connection may be another call's
		_ = http.NewResponseController(a.reader.w).SetWriteDeadline(time.Now())
	}
	a.mu.Unlock()
	a.fail(errCutShort)
}
