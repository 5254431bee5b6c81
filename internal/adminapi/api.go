package adminapi

import (
	"context"
	"maps"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/clock"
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
	Activity *activity.Service
	Clock    *clock.Monitor

	// The admin listener starts before these components exist. They are set before Health.Opened
	// is called, and handlers read them only afterwards.
	Cluster   *cluster.Node
	Host      *host.Host
	Objects   *objectclient.Client
	Owners    OwnerForwarder
	Classes   *peers.ClassDirectory
	Inspector *inspect.Service
	Backup    *backup.Service
}

// Handlers returns the built-in endpoints together with those in extra, keyed by [http.ServeMux]
// pattern without [admin.Prefix].
func (a *API) Handlers(extra map[string]admin.Operation) map[string]admin.Operation {
	const read, operate, data = admin.RoleRead, admin.RoleOperate, admin.RoleData
	subject := admin.Parameter{Name: "subject", Description: "the subject of the credentials", Required: true}
	handlers := map[string]admin.Operation{
		"GET /cluster": admin.JSON(read, "Show the nodes and shards", func(r *http.Request) (cluster.Overview, error) {
			return a.Cluster.Overview(r.Context()), nil
		}),
		"GET /membership": admin.JSON(read, "List the nodes as the control leader knows them", a.handleMembership),
		"POST /nodes/{name}/decommission": admin.JSON(operate, "Move all data off a node", a.handleDecommission,
			admin.Parameter{Name: "force", Description: "true to override the safety checks"}),
		"POST /nodes/{name}/recommission": admin.JSON(operate, "Cancel a decommission", func(r *http.Request) (admin.DecommissionStatus, error) {
			return a.Recommission(r.Context(), r.PathValue("name"))
		}),
		"POST /shards/double": admin.JSON(operate, "Split every shard in two", a.handleDoubleShards,
			admin.Parameter{
				Name: "to", Description: "the number of shards to reach, which makes the request idempotent; default: the next power of two",
			}),
		"POST /shards/{shard}/recover": admin.JSON(operate, "Restart a shard that has lost its quorum", a.handleRecoverShard,
			admin.Parameter{Name: "source", Description: "the number of the replica to restart from, or 0 for none", Required: true}),
		"POST /shards/{shard}/verify": {
			Role: operate, Summary: "Compare the replicas of a shard", Response: cluster.Verification{}, Do: a.handleVerifyShard,
		},
		"POST /drain": admin.JSON(operate, "Hand over this node's shards", func(r *http.Request) (admin.DrainStatus, error) {
			// The drain continues if the client disconnects.
			return admin.DrainStatus{Draining: true}, a.Drain(context.WithoutCancel(r.Context()))
		}),
		"GET /quarantine": admin.JSON(read, "List this node's quarantined objects", func(*http.Request) (admin.QuarantineList, error) {
			return a.Quarantine()
		}),
		"GET /classes": admin.JSON(read, "List the classes and count their objects", func(r *http.Request) (peers.ClassList, error) {
			return a.Classes.List(r.Context())
		}),
		"POST /classes/{class}/delete": {
			Role: operate | data, Summary: "Delete the objects of a removed class", Response: peers.ClassDeletionProgress{},
			Query: []admin.Parameter{{Name: "objects", Description: "the current number of objects, as a confirmation", Required: true}},
			Do:    func(r *http.Request) (any, error) { return a.Classes.Delete(r) },
		},
		"POST /sql/check": {
			Role: operate, Summary: "Check this node's SQL databases", Produces: "application/jsonl", Response: inspect.IntegrityCheckResult{},
			Do: func(*http.Request) (any, error) { return a.Inspector.Check(), nil },
		},

		"GET /activity": admin.JSON(read, "Show the recent traffic and events of all nodes", a.Activity.Report,
			admin.Parameter{Name: "seconds", Description: "how far to look back, from 1 to 300; by default, all that the nodes retain"}),
		"GET /logs": {
			Role: data, Summary: "Stream the logs of all nodes for a minute", Produces: "application/jsonl", Response: activity.LogPage{},
			Do: func(*http.Request) (any, error) { return admin.StreamingResult(a.Activity.StreamLogs), nil },
		},

		"GET /revocations": admin.JSON(read, "List the revoked subjects", func(*http.Request) (auth.Revocations, error) {
			return a.Revocations()
		}),
		"POST /revocations": admin.JSON(operate, "Revoke a subject's credentials", func(r *http.Request) (auth.Revocation, error) {
			return a.Revoke(r.Context(), r.URL.Query().Get("subject"), r.URL.Query().Get("user") == "true")
		}, subject, admin.Parameter{Name: "user", Description: "true if the subject is a user who has the name of an API key"}),
		"DELETE /revocations": admin.JSON(operate, "Undo a revocation", func(r *http.Request) (struct{}, error) {
			return struct{}{}, a.UndoRevocation(r.Context(), r.URL.Query().Get("subject"))
		}, subject),

		"POST " + backup.ClusterPath: admin.JSON(data, "Describe the cluster for a backup", func(r *http.Request) (archive.ClusterInfo, error) {
			return a.Backup.Cluster(r.Context())
		}),
		"POST " + backup.ShardPath + "{shard}": {
			Role: data, Summary: "Stream a shard for a backup", Produces: binaryType,
			Query: []admin.Parameter{{Name: "cluster", Description: "the history ID of the cluster", Required: true}},
			Do:    func(r *http.Request) (any, error) { return a.Backup.ServeShard(r) },
		},
	}
	maps.Copy(handlers, a.objectHandlers())
	maps.Copy(handlers, extra)
	for pattern, handler := range handlers {
		handler.Do = a.requireOpen(handler.Do)
		handlers[pattern] = handler
	}
	handlers["GET /node"] = admin.JSON(read, "Show this node", func(r *http.Request) (admin.NodeStatus, error) {
		return a.Status(r.Context()), nil
	})
	handlers["GET /whoami"] = admin.JSON(read, "Show the name and roles of the token", func(r *http.Request) (admin.Caller, error) {
		return admin.CallerOf(r), nil
	})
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
