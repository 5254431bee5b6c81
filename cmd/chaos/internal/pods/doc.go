// Package pods injects faults into a Helm release from a pod in the same namespace. It skips the
// faults that its service account does not permit.
package pods
