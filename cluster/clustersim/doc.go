// Package clustersim simulates whole clusters for Holdfast's own tests: real nodes with an in-memory
// network and disks, in the virtual time of testing/synctest. It is not a stable API; test classes with
// package clustertest.
package clustersim
