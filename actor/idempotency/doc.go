// Package idempotency parses idempotency keys, fingerprints requests, encodes stored responses and
// computes per-client quotas. It has no state of its own. It is not a stable API.
package idempotency
