// Package batchlist provides a test state machine that records the batches applied to each shard,
// and a checker that compares them with a client's history.
package batchlist
