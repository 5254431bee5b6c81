// Package metrics defines a node's Prometheus metrics. docs/reference/metrics.md lists them, and a test keeps
// that page in sync.
//
// Label cardinality is limited: values are the classes compiled into the binary or come from fixed
// lists, and never name an object, shard, peer or client. Every series starts at 0, so that rate()
// sees the first increment. Hooks on the request path do not allocate.
package metrics
