// Package quarantine tracks the objects that a node refuses to run because they fail repeatedly or
// are suspected of crashing their owners. It holds the in-memory part: a cache of quarantines, and
// the recent failures and crash marks. The durable part is [record.QuarantineState].
package quarantine
