// Package store implements a node's state store: a Pebble database with the objects of all local
// shards and each shard's last applied log index. It is not a stable API.
//
// [Store.Apply] executes committed batches deterministically, so replicas that apply the same log
// hold the same bytes. It does not sync, so the Raft log may be truncated only up to the last
// [Store.Sync]. [Store.Snapshot] and [Store.Restore] transfer whole shards. The key layout is
// documented in keys.go.
package store
