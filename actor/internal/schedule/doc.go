// Package schedule runs time-based work, such as alarms and expiry, for all shards of a node on one
// goroutine. It keeps only the earliest due time per shard, in Unix milliseconds. The due times of
// the individual items are in the state store.
package schedule
