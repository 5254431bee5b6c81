// Package idempotency parses idempotency keys, fingerprints requests, encodes stored responses and
// defines the limits per client. It has no state of its own. It is not a stable API.
//
// A key is either chosen by the application, or timed. A timed key is one that a client library has
// generated. It carries its creation time, so that the owner can recognize a retry whose record may
// have expired. See "Idempotency keys" in actor/host/DESIGN.md.
package idempotency
