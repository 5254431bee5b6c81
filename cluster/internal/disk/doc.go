// Package disk watches how much room the disk of a data directory has, so that a node
// refuses writes before a failed one ends it.
package disk
