// Package disk monitors free disk space so that a node can reject writes before the disk is full. A
// failed write would be fatal.
package disk
