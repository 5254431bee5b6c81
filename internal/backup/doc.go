// Package backup is a node's part in backups. It serves the snapshots that full backups consist of,
// takes scheduled backups, and ships committed log entries between them. Package archive implements
// the format and restores from it. See DESIGN.md.
package backup
