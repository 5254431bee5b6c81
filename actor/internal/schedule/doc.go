// Package schedule runs time-based work, such as alarms and expiry, for all shards of a node on one
// goroutine. It keeps only the earliest due time per shard, in Unix milliseconds; the state store
// indexes the items.
package schedule
