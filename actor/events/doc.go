// Package events defines the instrumentation of the object runtime: the hooks, gauges and label
// values from which metrics are built. It is not a stable API.
package events
