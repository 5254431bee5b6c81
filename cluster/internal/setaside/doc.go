// Package setaside keeps copies of data that a node must replace although it may hold the only copy
// of acknowledged writes: replicas that diverged from their group or were superseded by a recovery.
// The node never deletes these copies; an operator does.
package setaside
