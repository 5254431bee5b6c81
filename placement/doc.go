// Package placement maps objects to shards and shards to nodes. It is not a stable API. All
// functions are pure, so every node computes the same result from the same input.
//
// [ShardOf] returns the shard of an object. [Wanted] returns the nodes that should hold each shard,
// preferred owner first. [Next] returns the next safe change that moves a shard's Raft group toward
// those nodes.
package placement
