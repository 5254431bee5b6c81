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
	"github.com/holdfast-dev/holdfast/transport/inspect"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

// API implements the admin operations of one node.
type API struct {
	Version  string
	Health   *health.Monitor
	HandOver func(context.Context) error // transfers the node's shards to its peers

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

// Handlers returns the built-in handlers together with those in extra, keyed by [http.ServeMux]
// pattern.
func (a *API) Handlers(extra map[string]admin.OperationFunc) map[string]admin.OperationFunc {
	handlers := map[string]admin.OperationFunc{
		"GET /cluster":                    func(r *http.Request) (any, error) { return a.Cluster.Overview(r.Context()), nil },
		"POST /nodes/{name}/decommission": a.handleDecommission,
		"POST /nodes/{name}/recommission": func(r *http.Request) (any, error) { return a.Recommission(r.Context(), r.PathValue("name")) },
		"POST /shards/{shard}/recover":    a.handleRecoverShard,
		"POST /shards/{shard}/verify":     a.handleVerifyShard,
		"POST /drain": func(r *http.Request) (any, error) {
			// The drain continues if the client disconnects.
			return admin.DrainStatus{Draining: true}, a.Drain(context.WithoutCancel(r.Context()))
		},
		"GET /quarantine":                      func(*http.Request) (any, error) { return a.Quarantine() },
		"GET /classes":                         func(r *http.Request) (any, error) { return a.Classes.List(r.Context()) },
		"POST /classes/{class}/delete":         func(r *http.Request) (any, error) { return a.Classes.Delete(r) },
		"POST /sql/check":                      func(*http.Request) (any, error) { return a.SQL.Check(), nil },
		"GET /objects/{class}/{name}/location": a.handleLocation,
		"GET /ids/{class}/{id}/location":       a.handleLocation,

		"POST " + backup.ClusterPath:           func(r *http.Request) (any, error) { return a.Backup.Cluster(r.Context()) },
		"POST " + backup.ShardPath + "{shard}": func(r *http.Request) (any, error) { return a.Backup.ServeShard(r) },
	}
	for action, handler := range map[string]admin.OperationFunc{
		"clear-quarantine":       func(r *http.Request) (any, error) { return a.ClearQuarantine(r.Context(), a.object(r)) },
		"clear-idempotency-keys": func(r *http.Request) (any, error) { return a.ClearIdempotencyKeys(r.Context(), a.object(r)) },
		"sql/{operation}":        func(r *http.Request) (any, error) { return a.inspect(r, r.PathValue("operation")) },
		"restore":                func(r *http.Request) (any, error) { return a.inspect(r, inspect.RestoreOperation) },
	} {
		handlers["POST /objects/{class}/{name}/"+action] = handler
		handlers["POST /ids/{class}/{id}/"+action] = handler
	}
	maps.Copy(handlers, extra)
	for pattern, handler := range handlers {
		handlers[pattern] = a.requireOpen(handler)
	}
	handlers["GET /node"] = func(r *http.Request) (any, error) { return a.Status(r.Context()), nil }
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
