package js

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// A tenant is one of the objects or Worker requests that share a VM. Every turn belongs to one.
type tenant interface {
	// currentUsage returns the tenant's resource counters.
	currentUsage() *usage
	// origin identifies the tenant in logs.
	origin() Origin
	// scope returns the owner of the continuations that a turn with that context registers.
	scope(ctx context.Context) *continuationScope
	// postpone arranges for a continuation to run in a later turn of the tenant. It is called in a turn
	// of another tenant, and reports false if that one is to run it.
	postpone(s *continuationScope, job engine.Job) bool
	// begin registers an asynchronous operation. ctx is the turn's context.
	begin(ctx context.Context, what string) (web.Work, error)
	// resolve is Objects.Object for this tenant.
	resolve(class, name, id string) (callee, error)
	// call calls an object, and passes the result to settle in a later turn.
	call(ctx context.Context, target callee, r *http.Request, settle func(callResult)) error
	// suspend runs wait with the handler timeout paused.
	suspend(ctx context.Context, wait func()) error
	// hold keeps the tenant alive until a turn calls release.
	hold(ctx context.Context) (release func(), err error)
	// fail ends the tenant for a reason that is not its fault. It must not be called in a turn.
	fail(cause error)
}
