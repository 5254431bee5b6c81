package js

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// host implements web.Host: it knows whose turn it is.
type host struct{ vm *vm }

// Begin implements web.Host.
func (h host) Begin(what string) (web.Work, error) {
	t := h.vm.turn
	if t == nil || t.party == nil {
		return nil, &engine.Error{Name: "Error", Message: global}
	}
	return t.party.begin(t.ctx, what)
}

// Emit implements web.Host. Nothing is emitted before the turn ends: that seals the batch, and the writes of a turn belong together.
func (h host) Emit(f func(err error)) {
	if t := h.vm.turn; t != nil {
		if _, gated := t.party.(*object); gated {
			t.emitted = append(t.emitted, f)
			return
		}
	}
	f(nil)
}

// Log implements web.Host.
func (h host) Log(level slog.Level, text string) {
	if t := h.vm.turn; t != nil && t.mayLog() {
		t.log().Log(t.ctx, level, text) //nolint:sloglint // the text is the program's
	}
}

// Flag implements web.Host.
func (h host) Flag(name string) bool { return h.vm.script.bundle.Has(name) }

// Now implements web.Host.
func (h host) Now() time.Time { return time.Now() }

// Fetch implements web.Host.
func (h host) Fetch() http.RoundTripper {
	account := h.vm.turn.account
	if account.fetches == nil {
		account.fetches = &fetches{transport: h.vm.script.runtime.cfg.Fetch, heads: make(chan struct{}, maxHeads)}
	}
	return account.fetches
}
