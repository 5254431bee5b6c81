// Package codec provides the data errors shared by the cluster's disk and wire formats.
package codec
