// Package durable delivers durable calls and runs named alarms. It works on the jobs in the state store,
// and leaves only the execution of a method to the host; see [Attempt]. DESIGN.md describes the protocol.
package durable
