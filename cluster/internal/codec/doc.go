// Package codec reads the forms that the cluster has on disk and on the wire, and says what
// is wrong with them. It is for the packages below cluster.
package codec
