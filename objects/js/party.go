package js

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// party is on whose behalf JavaScript runs: an object, or a call of the Worker.
type party interface { //nolint:interfacebloat // it is all in which the two differ
	// books returns what it has used.
	books() *account
	// origin says who it is.
	origin() Origin
	// scope returns the owner of the continuations that a turn with that context registers.
	scope(ctx context.Context) *scope
	// postpone arranges for a continuation to run in a later turn of the party. It is called in a turn
	// of another party, and reports false if that one is to run it.
	postpone(s *scope, job engine.Job) bool
	// begin registers work outside of the VM; ctx is that of the turn.
	begin(ctx context.Context, what string) (web.Work, error)
	// resolve returns the object that has a name, or else an ID, or else one that never was.
	resolve(class, name, id string) (known, error)
	// call calls an object, and has settle run in a turn with what comes of it.
	call(ctx context.Context, target known, r *http.Request, settle func(answer)) error
	// suspend runs wait, whose time does not count as that of the event.
	suspend(ctx context.Context, wait func()) error
	// hold keeps it alive until release is called, in a turn.
	hold(ctx context.Context) (release func(), err error)
	// fail ends it for a reason that is not its fault. The caller is in no turn.
	fail(cause error)
}
