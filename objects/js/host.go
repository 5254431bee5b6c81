package js

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// webHost implements web.Host by delegating to the tenant of the current turn.
type webHost struct{ vm *vm }

// Begin implements web.Host.
func (h webHost) Begin(what string) (web.Work, error) {
	t := h.vm.turn
	if t == nil || t.tenant == nil {
		return nil, &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	return t.tenant.begin(t.ctx, what)
}

// Emit implements web.Host. An object's stream chunks are collected and pass the output gate
// together at the end of the turn.
func (h webHost) Emit(f func(err error)) {
	if t := h.vm.turn; t != nil {
		if _, gated := t.tenant.(*object); gated {
			t.emitted = append(t.emitted, f)
			return
		}
	}
	f(nil)
}

// Log implements web.Host.
func (h webHost) Log(level slog.Level, text string) {
	if t := h.vm.turn; t != nil && t.mayLog() {
		t.log().Log(t.ctx, level, text) //nolint:sloglint // the text is the program's
	}
}

// Flag implements web.Host.
func (h webHost) Flag(name string) bool { return h.vm.script.bundle.Has(name) }

// Now implements web.Host.
func (h webHost) Now() time.Time { return time.Now() }

// Fetch implements web.Host.
func (h webHost) Fetch() http.RoundTripper {
	account := h.vm.turn.usage
	if account.fetches == nil {
		account.fetches = &fetchLimiter{transport: h.vm.script.runtime.cfg.Fetch, slots: make(chan struct{}, maxConcurrentFetches)}
	}
	return account.fetches
}
