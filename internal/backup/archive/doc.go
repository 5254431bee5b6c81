// Package archive implements the backup format: full backups, log segments, and the operations that
// create, list, verify, restore and prune them. It knows nothing about running nodes. The format is
// described in ../DESIGN.md.
package archive
