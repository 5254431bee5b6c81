// Package workload defines the load of a chaos run and the checks of its results.
//
// A [Workload] sends requests through a [Client], which records each request as an [Op]. The outcome
// is [Done], [Rejected] (certainly not applied) or [Unknown] (applied once or not at all). After all
// faults are undone, the workload reads the final state and checks the history. The check uses only
// the history, so it can be repeated later from a saved report.
package workload
