package js

import (
	"cmp"
	"context"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// closedSocketKey is the context key of a socket that the object has closed itself. The socket's close
// event continues the invocation that closed it, but must run with the socket's own identity.
type closedSocketKey struct{}

func closedSocketOf(ctx context.Context) actor.Socket {
	socket, _ := ctx.Value(closedSocketKey{}).(actor.Socket)
	return socket
}

// identity returns the client on whose behalf the scope's code runs. It follows the scope and not the
// turn, because one turn can run the continuations of several clients' requests.
func (s *continuationScope) identity() actor.Identity {
	if worker, ok := s.turnOwner.(*workerRequest); ok {
		return actor.IdentityOf(worker.ctx)
	}
	if s.closed != nil {
		return s.closed.Identity()
	}
	return s.invocation.Identity()
}

// currentIdentity implements ctx.identity. Its argument is the ID of an object or Worker request.
func (v *vm) currentIdentity(args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.scope == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	if args.at(0).Int() != v.turn.turnOwner.currentUsage().turnOwnerID {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: foreignIOMessage}
	}
	return v.identityFields(v.turn.scope.identity()), nil
}

// getIdentity implements ctx.getIdentity(socket).
func getIdentity(o *object, args arguments) (engine.Value, error) {
	s, err := o.unwrapSocket(args.at(0))
	switch {
	case err != nil:
		return engine.Undefined(), err
	case s.owner == nil:
		return engine.Undefined(), engine.TypeError("You must accept this WebSocket before asking for its identity.")
	case s.live == nil:
		return o.vm.identityFields(s.opener), nil
	}
	return o.vm.identityFields(s.live.Identity()), nil
}

// identityFields returns null for an anonymous client, or the array that state.js turns into an object.
func (v *vm) identityFields(id actor.Identity) engine.Value {
	if id.Anonymous() {
		return engine.Null()
	}
	return v.js.Array(v.js.String(id.Issuer), v.js.String(id.Subject), v.js.String(string(cmp.Or(id.Claims, "{}"))))
}
