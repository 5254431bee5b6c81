// Package quarantine tracks the objects that a node refuses to run because they fail repeatedly or
// are suspected of crashing their owners. It keeps a cache of quarantines, the recent failures and
// the recent crash marks in memory. The durable state is in [record.QuarantineState].
package quarantine
