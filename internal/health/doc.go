// Package health computes a node's startup, readiness and liveness, and drains a node that has
// become unhealthy.
//
// Liveness fails only when a restart would help, that is, when a main loop hangs. Readiness
// describes the node and not its shards: a shard without an owner returns 503 for its own objects
// while the node keeps serving the others.
package health
