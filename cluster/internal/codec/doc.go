// Package codec provides the binary decoding helpers and data errors shared by the cluster's disk
// and wire formats.
package codec
