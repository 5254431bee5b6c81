package peers

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// These paths are part of the peer protocol.
const (
	clearQuarantinePath = "/clear-quarantine"
	clearKeysPath       = "/clear-idempotency-keys"
)

// LocalObjectAdmin runs admin operations on this node's objects.
type LocalObjectAdmin interface {
	IDsFrom(idName string) record.IDSource
	ClearQuarantine(ctx context.Context, target record.Target) error
	ClearIdempotencyKeys(ctx context.Context, target record.Target) error
}

// ObjectAdminRouter runs admin operations on an object's owner. The operations are idempotent, so
// it retries them after an unknown outcome.
type ObjectAdminRouter struct {
	local    LocalObjectAdmin
	resolver link.OwnerResolver
	rpc      *AdminRPC
}

// NewObjectAdminRouter returns an ObjectAdminRouter and registers its handlers. Call it before AdminRPC.Serve.
func NewObjectAdminRouter(rpc *AdminRPC, local LocalObjectAdmin, resolver link.OwnerResolver) *ObjectAdminRouter {
	o := &ObjectAdminRouter{local: local, resolver: resolver, rpc: rpc}
	rpc.Handle(clearQuarantinePath, o.serveOwner(local.ClearQuarantine))
	rpc.Handle(clearKeysPath, o.serveOwner(local.ClearIdempotencyKeys))
	return o
}

// ClearQuarantine releases an object from quarantine and resets its failure count.
func (o *ObjectAdminRouter) ClearQuarantine(ctx context.Context, target record.Target) error {
	return o.atOwner(ctx, target, o.local.ClearQuarantine, clearQuarantinePath)
}

// ClearIdempotencyKeys deletes an object's idempotency keys.
func (o *ObjectAdminRouter) ClearIdempotencyKeys(ctx context.Context, target record.Target) error {
	return o.atOwner(ctx, target, o.local.ClearIdempotencyKeys, clearKeysPath)
}

// atOwner calls do if this node owns the object, and otherwise posts to path on the owner. It
// retries for up to link.OwnerWait.
func (o *ObjectAdminRouter) atOwner(ctx context.Context, target record.Target, do func(context.Context, record.Target) error,
	path string,
) error {
	ctx, cancel := context.WithTimeout(ctx, link.OwnerWait)
	defer cancel()
	for {
		owner, ok, changed := o.resolver.Owner(target.ID)
		err := actor.ErrNotOwner
		switch {
		case !ok:
		case owner.Local:
			err = do(ctx, target)
		default:
			err = o.call(ctx, owner.Node, target, path)
		}
		if err == nil || !errors.Is(err, actor.ErrNotOwner) && !errors.Is(err, actor.ErrClosing) &&
			!errors.Is(err, actor.ErrOutcomeUnknown) {
			return err
		}
		again := time.NewTimer(link.OwnerPause)
		select {
		case <-changed:
		case <-again.C:
		case <-ctx.Done():
			again.Stop()
			return err
		}
		again.Stop()
	}
}

func (o *ObjectAdminRouter) call(ctx context.Context, node string, target record.Target, path string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return o.rpc.call(ctx, node, http.MethodPost, path, targetHeader(target), nil)
}

func (o *ObjectAdminRouter) serveOwner(do func(context.Context, record.Target) error) http.Handler {
	return jsonHandler(func(r *http.Request) (any, error) {
		if r.Method != http.MethodPost {
			return nil, problem.ErrMethod
		}
		target, err := TargetOf(r, o.local)
		if err != nil {
			return nil, err
		}
		return nil, do(r.Context(), target)
	})
}

func targetHeader(target record.Target) http.Header {
	header := make(http.Header)
	header.Set(link.HeaderClass, target.Class)
	header.Set(link.HeaderObject, target.ID.String())
	header.Set(link.HeaderName, url.PathEscape(target.Name))
	return header
}

// TargetOf returns the object named in a peer's request.
func TargetOf(r *http.Request, local LocalObjectAdmin) (target record.Target, err error) {
	target.Class = r.Header.Get(link.HeaderClass)
	if target.ID, err = local.IDsFrom(target.Class).Parse(r.Header.Get(link.HeaderObject)); err != nil {
		return record.Target{}, err
	}
	if target.Name, err = url.PathUnescape(r.Header.Get(link.HeaderName)); err != nil {
		return record.Target{}, actor.ErrBadName
	}
	return target, nil
}
