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
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

// OwnerForwarder runs an admin operation on the node that owns an object. It is implemented by the
// local host on a standalone node, and by peers.ObjectAdminRouter in a cluster.
type OwnerForwarder interface {
	ClearQuarantine(ctx context.Context, target record.Target) error
	ClearIdempotencyKeys(ctx context.Context, target record.Target) error
}

const (
	binaryType = "application/octet-stream"
	sqliteType = "application/vnd.sqlite3"
)

// objectHandlers returns the endpoints for objects. They take the object from the query, because
// a class name can contain a slash, and clients remove an object named ".." from a path.
func (a *API) objectHandlers() map[string]admin.Operation {
	const read, operate, data = admin.RoleRead, admin.RoleOperate, admin.RoleData
	limit := admin.Parameter{Name: "limit", Description: "the maximum number of results"}
	cursor := admin.Parameter{Name: "cursor", Description: "the next field of the previous page"}
	replace := admin.Parameter{Name: "replace", Description: "true to overwrite existing data"}
	private := admin.Parameter{Name: "include-private", Description: "true to allow the export of private tables"}
	state := admin.Parameter{Name: "state", Description: "pending, scheduled, failed or dead"}
	call := admin.Parameter{Name: "call", Description: "the ID of one call"}
	handlers := map[string]admin.Operation{
		"GET /object": {Role: read, Summary: "Show an object", Do: a.atOwner(inspect.OpShow), Response: inspect.ObjectStatus{}},
		"GET /object/location": admin.JSON(read, "Show an object's shard and owner", a.handleLocation,
			admin.Parameter{Name: "missing", Description: "ok to show where an object that does not exist would be"}),
		"GET /object/errors": {
			Role: data, Summary: "List an object's recent errors", Do: a.atOwner(inspect.OpErrors), Response: inspect.ErrorList{},
		},
		"GET /object/keys": {
			Role: data, Summary: "List an object's keys and values", Do: a.atOwner(inspect.OpKeys),
			Query: []admin.Parameter{{Name: "prefix", Description: "a prefix of the keys"}, limit, cursor}, Response: inspect.KeyList{},
		},
		"GET /object/value": {
			Role: data, Summary: "Show the value of a key", Do: a.atOwner(inspect.OpValue),
			Query: []admin.Parameter{{Name: "key", Description: "the key", Required: true}}, Response: inspect.Entry{},
		},
		"GET /object/channels": {
			Role: data, Summary: "List an object's channels", Do: a.atOwner(inspect.OpChannels),
			Query: []admin.Parameter{limit, cursor}, Response: inspect.ChannelList{},
		},
		"GET /object/methods": admin.JSON(read, "List the public methods of an object's class", a.handleMethods),
		"POST /object/invoke": {
			Role: data, Summary: "Call a method of an object", Do: func(r *http.Request) (any, error) { return a.handleInvoke(r) },
			Query:    []admin.Parameter{{Name: "method", Description: "the name of the method", Required: true}},
			Consumes: "application/json", Response: MethodResult{},
		},
		"DELETE /object": {Role: operate | data, Summary: "Delete an object", Do: a.atOwner(inspect.OpDelete), Response: admin.ObjectRef{}},
		"POST /object/evict": {
			Role: operate, Summary: "Remove an object from memory", Do: a.atOwner(inspect.OpEvict), Response: inspect.Eviction{},
		},
		"POST /object/export": {
			Role: data, Summary: "Export an object's storage", Do: a.atOwner(inspect.OpExport),
			Query: []admin.Parameter{private}, Produces: binaryType,
		},
		"POST /object/clear-quarantine": admin.JSON(operate, "Release an object from quarantine", func(r *http.Request) (admin.ObjectRef, error) {
			return a.ClearQuarantine(r.Context(), a.object(r))
		}),
		"POST /object/clear-idempotency-keys": admin.JSON(operate, "Delete an object's idempotency keys",
			func(r *http.Request) (admin.ObjectRef, error) {
				return a.ClearIdempotencyKeys(r.Context(), a.object(r))
			}),
		"GET /object/calls": {
			Role: data, Summary: "List an object's durable calls and named alarms", Do: a.atSender(inspect.OpCalls),
			Query: []admin.Parameter{state, call, limit, cursor}, Response: inspect.CallList{},
		},
		"POST /object/calls/retry": {
			Role: operate, Summary: "Retry an object's calls", Do: a.atSender(inspect.OpRetryCalls),
			Query: []admin.Parameter{state, call}, Response: inspect.CallChange{},
		},
		"POST /object/calls/discard": {
			Role: operate | data, Summary: "Discard an object's calls", Do: a.atSender(inspect.OpDiscardCalls),
			Query: []admin.Parameter{state, call}, Response: inspect.CallChange{},
		},
		"POST /object/import": {
			Role: data, Summary: "Replace an object's storage", Do: a.atOwner(inspect.OpImport),
			Query: []admin.Parameter{replace}, Consumes: binaryType, Response: inspect.ImportResult{},
		},
		"POST /object/sql/tables": {
			Role: data, Summary: "List an object's SQL tables", Do: a.atOwner(inspect.OpSQLTables), Response: inspect.Schema{},
		},
		"POST /object/sql/query": {
			Role: data, Summary: "Run a read-only SQL statement", Do: a.atOwner(inspect.OpSQLQuery),
			Query: []admin.Parameter{limit}, Consumes: "text/plain", Response: inspect.QueryResult{},
		},
		"POST /object/sql/export": {
			Role: data, Summary: "Export an object's SQL database", Do: a.atOwner(inspect.OpSQLExport),
			Query: []admin.Parameter{private}, Produces: sqliteType,
		},
		"POST /object/sql/import": {
			Role: data, Summary: "Replace an object's SQL database", Do: a.atOwner(inspect.OpSQLImport),
			Query: []admin.Parameter{replace}, Consumes: sqliteType, Response: inspect.ImportResult{},
		},
	}
	class := admin.Parameter{Name: "class", Description: "the name of the class, such as Counter or arena/Room", Required: true}
	for pattern, handler := range handlers {
		handler.Query = append([]admin.Parameter{
			class, {Name: "name", Description: "the name of the object"}, {Name: "id", Description: "the ID of the object, instead of its name"},
		}, handler.Query...)
		handlers[pattern] = handler
	}
	handlers["GET /objects"] = admin.JSON(read, "List the objects of a class", func(r *http.Request) (inspect.ObjectList, error) {
		return a.Inspector.List(r, r.URL.Query().Get("class"))
	}, class, admin.Parameter{Name: "prefix", Description: "a prefix of the names"}, limit, cursor)
	handlers["POST /objects/dump"] = admin.Operation{
		Role: data, Summary: "Stream the keys and SQL rows of all objects of a class",
		Do:    func(r *http.Request) (any, error) { return a.Inspector.Dump(r.URL.Query().Get("class")), nil },
		Query: []admin.Parameter{class, private, cursor}, Produces: "application/jsonl", Response: inspect.DumpLine{},
	}
	handlers["GET /calls"] = admin.JSON(data, "List the oldest calls or dead letters", func(r *http.Request) (inspect.CallList, error) {
		return a.Inspector.OldestCalls(r)
	}, state, limit)
	handlers["GET /top"] = admin.JSON(read, "List the busiest objects", func(r *http.Request) (inspect.TopList, error) {
		return a.Inspector.Top(r)
	}, limit)
	return handlers
}

// object returns the object that a request's query names.
func (a *API) object(r *http.Request) *objectclient.Object {
	query := r.URL.Query()
	if !query.Has("id") {
		return a.Objects.Object(query.Get("class"), query.Get("name"))
	}
	o := a.Objects.ObjectByID(query.Get("class"), query.Get("id"))
	if o.Err == nil && query.Get("name") != "" && a.Objects.Object(o.Class, query.Get("name")).Target.ID != o.Target.ID {
		o.Err = actor.ErrBadName
	}
	return o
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
	if err := a.checkKnown(ctx, o); err != nil {
		return admin.ObjectRef{}, err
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
	if err := a.checkKnown(ctx, o); err != nil {
		return admin.ObjectRef{}, err
	}
	if err := a.Owners.ClearIdempotencyKeys(ctx, o.Target); err != nil {
		return admin.ObjectRef{}, &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "not_cleared", Err: err,
			Message: "The object's owner did not confirm that all keys were cleared. Retry to clear the rest.",
		}
	}
	return objectRef(o), nil
}

// checkKnown rejects an object that has nothing to clear, which suggests that its name is mistyped.
func (a *API) checkKnown(ctx context.Context, o *objectclient.Object) error {
	switch {
	case o.Err != nil:
		return invalidObject(o)
	case a.Inspector.Unknown(ctx, o.Target):
		return inspect.NoObject()
	}
	return nil
}

func (a *API) handleLocation(r *http.Request) (admin.ObjectLocation, error) {
	o := a.object(r)
	if o.Err == nil && r.URL.Query().Get("missing") != "ok" && a.Inspector.Missing(r.Context(), o.Target) {
		return admin.ObjectLocation{}, inspect.NoObject()
	}
	return a.Location(r.Context(), o)
}

// atOwner returns a handler that runs an operation on the owner of the request's object.
func (a *API) atOwner(operation inspect.Operation) admin.OperationFunc {
	return func(r *http.Request) (any, error) {
		o := a.object(r)
		if o.Err != nil {
			return nil, invalidObject(o)
		}
		return a.Inspector.Object(o.Target, operation), nil
	}
}

// atSender is like atOwner, but also accepts a class that was deleted, whose objects may still have calls.
func (a *API) atSender(operation inspect.Operation) admin.OperationFunc {
	return func(r *http.Request) (any, error) {
		query := r.URL.Query()
		if _, served := a.Host.IDs(query.Get("class")); served {
			return a.atOwner(operation)(r)
		}
		o, ids := a.object(r), a.Host.IDsFrom(query.Get("class"))
		target := record.Target{Class: ids.IDName(), Name: query.Get("name")}
		id, err := ids.Named(target.Name)
		if query.Has("id") {
			id, err = ids.Parse(query.Get("id"))
		}
		if target.ID = id; err != nil {
			return nil, invalidObject(o)
		}
		return a.Inspector.Object(target, operation), nil
	}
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
