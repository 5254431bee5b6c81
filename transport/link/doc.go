// Package link provides mutually authenticated connections between nodes. It is not a stable API.
//
// Peers authenticate with the cluster key or with certificates, and the dialer selects a
// [Protocol]. The package also declares the owner lookup interfaces that those protocols share.
package link
