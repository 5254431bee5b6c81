package adminapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/objectclient"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// OwnerForwarder runs an admin operation on the node that owns an object. It is implemented by the
// local host on a standalone node, and by peers.ObjectAdminRouter in a cluster.
type OwnerForwarder interface {
	ClearQuarantine(ctx context.Context, target record.Target) error
	ClearIdempotencyKeys(ctx context.Context, target record.Target) error
}

func (a *API) object(r *http.Request) *objectclient.Object {
	if id := r.PathValue("id"); id != "" {
		return a.Objects.ObjectByID(r.PathValue("class"), id)
	}
	return a.Objects.Object(r.PathValue("class"), r.PathValue("name"))
}

// Location returns an object's shard and owner.
func (a *API) Location(ctx context.Context, o *objectclient.Object) (admin.ObjectLocation, error) {
	if o.Err != nil {
		return admin.ObjectLocation{}, invalidObject(o)
	}
	shards := a.Cluster.Overview(ctx).Shards
	shard := placement.ShardOf(o.Target.ID, len(shards))
	return admin.ObjectLocation{ObjectRef: objectRef(o), Shard: int(shard), Owner: string(shards[shard].Owner)}, nil
}

// Quarantine lists the quarantined objects in the shards that this node owns.
func (a *API) Quarantine() (admin.QuarantineList, error) {
	all, err := a.Host.Quarantined()
	if err != nil {
		return admin.QuarantineList{}, err
	}
	list := admin.QuarantineList{Objects: []admin.QuarantinedObject{}}
	for _, q := range all {
		list.Objects = append(list.Objects, admin.QuarantinedObject{
			Class: q.Class, Name: q.Name, ID: q.ID.String(), Strikes: q.Strikes, Until: q.Until.UTC(), Damaged: q.Damaged,
		})
	}
	return list, nil
}

// ClearQuarantine lifts an object's quarantine and resets its failure count.
func (a *API) ClearQuarantine(ctx context.Context, o *objectclient.Object) (admin.ObjectRef, error) {
	if o.Err != nil {
		return admin.ObjectRef{}, invalidObject(o)
	}
	switch err := a.Owners.ClearQuarantine(ctx, o.Target); {
	case errors.Is(err, actor.ErrStuck):
		return admin.ObjectRef{}, &admin.Error{
			Status: http.StatusConflict, Code: "stuck", Err: err,
			Message: "A handler of the object is stuck and cannot be interrupted: drain its node and restart it. The stack is in the node's log.",
		}
	case err != nil:
		return admin.ObjectRef{}, &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "not_cleared", Err: err,
			Message: "The object's owner did not confirm that the quarantine was cleared. It is safe to retry.",
		}
	}
	return objectRef(o), nil
}

// ClearIdempotencyKeys deletes an object's idempotency keys and stored responses.
func (a *API) ClearIdempotencyKeys(ctx context.Context, o *objectclient.Object) (admin.ObjectRef, error) {
	if o.Err != nil {
		return admin.ObjectRef{}, invalidObject(o)
	}
	if err := a.Owners.ClearIdempotencyKeys(ctx, o.Target); err != nil {
		return admin.ObjectRef{}, &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "not_cleared", Err: err,
			Message: "The object's owner did not confirm that all keys were cleared. Retry to clear the rest.",
		}
	}
	return objectRef(o), nil
}

func (a *API) handleLocation(r *http.Request) (any, error) {
	return a.Location(r.Context(), a.object(r))
}

// inspect runs an operation of package inspect on the request's object.
func (a *API) inspect(r *http.Request, operation string) (any, error) {
	o := a.object(r)
	if o.Err != nil {
		return nil, invalidObject(o)
	}
	return a.SQL.Object(o.Target, operation), nil
}

func objectRef(o *objectclient.Object) admin.ObjectRef {
	return admin.ObjectRef{Class: o.Class, Name: o.Target.Name, ID: o.Target.ID.String()}
}

func invalidObject(o *objectclient.Object) error {
	if errors.Is(o.Err, actor.ErrUnknownClass) {
		return &admin.Error{Status: http.StatusNotFound, Code: "unknown_class", Message: "There is no class " + o.Class + ".", Err: o.Err}
	}
	return &admin.Error{
		Status: http.StatusBadRequest, Code: "bad_object", Err: o.Err,
		Message: "The object name or ID is not valid for this class in this cluster.",
	}
}
