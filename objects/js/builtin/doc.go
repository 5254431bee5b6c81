// Package builtin has the object classes behind a project's KV namespaces, D1 databases and cron
// triggers. It is not a stable API.
//
// They are ordinary Go classes, so replication, failover, backups and the admin API apply to them.
// Their names contain a slash and a hyphen: a client's URL cannot have the first, and the class of a
// durable object binding cannot have the second. DESIGN.md describes the protocol.
package builtin
