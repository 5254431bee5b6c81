package adminapi

import (
	"context"
	"maps"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/internal/objectclient"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/inspect"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

// API implements the admin operations of one node.
type API struct {
	Version  string
	Health   *health.Monitor
	HandOver func(context.Context) error // transfers the node's shards to its peers
	Auth     *auth.Service               // nil if authentication is disabled

	// The admin listener starts before these components exist. They are set before Health.Opened
	// is called, and handlers read them only afterwards.
	Cluster *cluster.Node
	Host    *host.Host
	Objects *objectclient.Client
	Owners  OwnerForwarder
	Classes *peers.ClassDirectory
	SQL     *inspect.Service
	Backup  *backup.Service
}

// Handlers returns the built-in endpoints together with those in extra, keyed by [http.ServeMux]
// pattern.
func (a *API) Handlers(extra map[string]admin.Operation) map[string]admin.Operation {
	const read, operate, data = admin.RoleRead, admin.RoleOperate, admin.RoleData
	handlers := map[string]admin.Operation{
		"GET /cluster":                    {Role: read, Do: func(r *http.Request) (any, error) { return a.Cluster.Overview(r.Context()), nil }},
		"POST /nodes/{name}/decommission": {Role: operate, Do: a.handleDecommission},
		"POST /nodes/{name}/recommission": {Role: operate, Do: func(r *http.Request) (any, error) {
			return a.Recommission(r.Context(), r.PathValue("name"))
		}},
		"POST /shards/{shard}/recover": {Role: operate, Do: a.handleRecoverShard},
		"POST /shards/{shard}/verify":  {Role: operate, Do: a.handleVerifyShard},
		"POST /drain": {Role: operate, Do: func(r *http.Request) (any, error) {
			// The drain continues if the client disconnects.
			return admin.DrainStatus{Draining: true}, a.Drain(context.WithoutCancel(r.Context()))
		}},
		"GET /quarantine":              {Role: read, Do: func(*http.Request) (any, error) { return a.Quarantine() }},
		"GET /classes":                 {Role: read, Do: func(r *http.Request) (any, error) { return a.Classes.List(r.Context()) }},
		"POST /classes/{class}/delete": {Role: operate | data, Do: func(r *http.Request) (any, error) { return a.Classes.Delete(r) }},
		"POST /sql/check":              {Role: operate, Do: func(*http.Request) (any, error) { return a.SQL.Check(), nil }},

		"GET /revocations": {Role: read, Do: func(*http.Request) (any, error) { return a.Revocations() }},
		"POST /revocations": {Role: operate, Do: func(r *http.Request) (any, error) {
			return a.Revoke(r.Context(), r.URL.Query().Get("subject"))
		}},
		"DELETE /revocations": {Role: operate, Do: func(r *http.Request) (any, error) {
			return struct{}{}, a.UndoRevocation(r.Context(), r.URL.Query().Get("subject"))
		}},

		"GET /objects/{class}/{name}/location": {Role: read, Do: a.handleLocation},
		"GET /ids/{class}/{id}/location":       {Role: read, Do: a.handleLocation},

		"POST " + backup.ClusterPath:           {Role: data, Do: func(r *http.Request) (any, error) { return a.Backup.Cluster(r.Context()) }},
		"POST " + backup.ShardPath + "{shard}": {Role: data, Do: func(r *http.Request) (any, error) { return a.Backup.ServeShard(r) }},
	}
	for action, handler := range map[string]admin.Operation{
		"clear-quarantine": {Role: operate, Do: func(r *http.Request) (any, error) { return a.ClearQuarantine(r.Context(), a.object(r)) }},
		"clear-idempotency-keys": {Role: operate, Do: func(r *http.Request) (any, error) {
			return a.ClearIdempotencyKeys(r.Context(), a.object(r))
		}},
		"sql/{operation}": {Role: data, Do: func(r *http.Request) (any, error) { return a.inspect(r, r.PathValue("operation")) }},
		"restore":         {Role: data, Do: func(r *http.Request) (any, error) { return a.inspect(r, inspect.RestoreOperation) }},
	} {
		handlers["POST /objects/{class}/{name}/"+action] = handler
		handlers["POST /ids/{class}/{id}/"+action] = handler
	}
	maps.Copy(handlers, extra)
	for pattern, handler := range handlers {
		handlers[pattern] = admin.Operation{Role: handler.Role, Do: a.requireOpen(handler.Do)}
	}
	handlers["GET /node"] = admin.Operation{Role: read, Do: func(r *http.Request) (any, error) { return a.Status(r.Context()), nil }}
	return handlers
}

// requireOpen rejects requests until the node's components exist.
func (a *API) requireOpen(handler admin.OperationFunc) admin.OperationFunc {
	return func(r *http.Request) (any, error) {
		if !a.Health.IsOpen() {
			return nil, &admin.Error{
				Status: http.StatusServiceUnavailable, Code: "starting",
				Message: "The node is starting or waiting for its peers; see its log. Retry, or use another node.",
			}
		}
		return handler(r)
	}
}
