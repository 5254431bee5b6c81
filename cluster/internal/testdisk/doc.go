// Package testdisk provides in-memory file systems that simulate power loss, a full disk and I/O
// errors.
package testdisk
