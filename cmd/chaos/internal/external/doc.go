// Package external injects faults into an existing cluster with user-supplied shell commands.
package external
